package operator

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/telemetry"
)

// A restriction keeps an object from reading the metrics of other namespaces, and from writing series with
// their label. The zero value restricts nothing.
//
// A target must be a running pod of the object's namespace. The prober of a Probe can be anywhere, so only the
// results of probes are kept from its page.
type restriction struct {
	namespace string
	isProbe   bool
}

// findRestriction returns the restriction for the objects of a namespace.
func (c *Config) findRestriction(namespace string) restriction {
	if !c.Isolation.Restricts(namespace) {
		return restriction{}
	}
	return restriction{namespace: namespace, isProbe: c.Kind == Probes}
}

// restrictScrapes adds metric rules to the scrape configurations of an object, or rejects them.
func (r restriction) restrictScrapes(list []*config.ScrapeConfig) error {
	if r.namespace == "" {
		return nil
	}

	for _, c := range list {
		if r.isProbe {
			keep := relabel.DefaultRelabelConfig
			keep.Action = relabel.Keep
			keep.SourceLabels = model.LabelNames{model.MetricNameLabel}
			keep.Regex = relabel.MustNewRegexp("probe_.+")
			c.MetricRelabelConfigs = slices.Insert(c.MetricRelabelConfigs, 0, &keep)
		} else if err := checkRoute(c); err != nil {
			return fmt.Errorf("%w; %s", err, translate.IsolationRemedy)
		}

		// Without rules, the label of the target is final.
		if len(c.MetricRelabelConfigs) > 0 {
			restore := relabel.DefaultRelabelConfig
			restore.TargetLabel = telemetry.NamespaceLabel
			restore.Replacement = r.namespace
			restore.NameValidationScheme = model.UTF8Validation
			c.MetricRelabelConfigs = append(c.MetricRelabelConfigs, &restore)
		}
	}
	return nil
}

// checkRoute returns an error unless the targets of c come from this cluster's API server, and are requested
// directly. Any other discovery could invent the labels that checkTarget reads.
func checkRoute(c *config.ScrapeConfig) error {
	if c.HTTPClientConfig.ProxyURL.URL != nil {
		return errors.New("proxyUrl may lead to another namespace")
	}

	for _, d := range c.ServiceDiscoveryConfigs {
		if k, ok := d.(*kubernetes.SDConfig); !ok || k.APIServer.URL != nil {
			return fmt.Errorf("discovery by %s may find targets of another namespace", d.Name())
		}
	}
	return nil
}

// restrictTarget sets the namespace in b, which has the labels of a target after the rules, or rejects the target.
// shared and own are its discovered labels.
func (r restriction) restrictTarget(b *labels.Builder, shared, own labels.Labels) error {
	if r.namespace == "" {
		return nil
	}

	discovered := labels.NewBuilder(shared)
	own.Range(func(l labels.Label) { discovered.Set(l.Name, l.Value) })
	if err := r.checkTarget(b, discovered); err != nil {
		return fmt.Errorf("target %s: %w; %s", b.Get(model.AddressLabel), err, translate.IsolationRemedy)
	}

	b.Set(telemetry.NamespaceLabel, r.namespace)
	b.Set(telemetry.EnforceNamespaceLabel, "true")
	return nil
}

// checkTarget returns an error if a request for the final labels may reach another namespace.
func (r restriction) checkTarget(final, discovered *labels.Builder) error {
	if found := discovered.Get("__meta_kubernetes_namespace"); found != "" && found != r.namespace {
		return fmt.Errorf("it is in the namespace %s", found)
	}
	if r.isProbe {
		return nil
	}

	// The scheme is the start of the URL, so it could contain another host.
	if scheme := strings.ToLower(final.Get(model.SchemeLabel)); scheme != "http" && scheme != "https" {
		return fmt.Errorf("it has the scheme %q", scheme)
	}

	// A pod that has ended still shows its address, which another pod may have by now.
	phase := discovered.Get("__meta_kubernetes_pod_phase")
	hasEnded := phase == "Succeeded" || phase == "Failed"
	if hasEnded || !isAddressOf(final.Get(model.AddressLabel), discovered.Get("__meta_kubernetes_pod_ip")) {
		return fmt.Errorf("it is no running pod of the namespace %s", r.namespace)
	}
	return nil
}

// isAddressOf reports whether address is ip, with or without a port.
func isAddressOf(address, ip string) bool {
	parsed, err := netip.ParseAddrPort(address)
	return address == ip || (err == nil && parsed.Addr().String() == ip)
}
