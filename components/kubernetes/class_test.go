package kubernetes

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/operator/translate"
)

const classBlocks = `
scrape_class {
	name    = "usual"
	default = true
	authorization { credentials_file = "/token" }
}
scrape_class {
	name = "token"
	authorization { credentials_file = "/other" }
}
scrape_class {
	name                     = "mesh"
	fallback_scrape_protocol = "OpenMetricsText1.0.0"
	tls_config {
		ca_file     = "/ca"
		cert_file   = "/cert"
		key_file    = "/key"
		server_name = "mesh"
	}
	attach_metadata { node = true }
	relabel_rule {
		target_label = "mesh"
		replacement  = "yes"
	}
	metric_relabel_rule {
		source_labels = ["a"]
		target_label  = "b"
		action        = "keepequal"
	}
	metric_relabel_rule {
		source_labels = ["team"]
		regex         = ""
		target_label  = "team"
		replacement   = "none"
	}
}
`

// translateWithClasses translates an object of the namespace shop, and checks that it stays unchanged.
func translateWithClasses(t *testing.T, isolation kube.Isolation, obj runtime.Object, spec string) (*config.ScrapeConfig, error) {
	t.Helper()
	var a operatorArgs
	if err := syntax.Unmarshal([]byte("forward_to = []"+classBlocks), &a); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte("{metadata: {namespace: shop, name: m}, spec: {"+spec+"}}"), obj); err != nil {
		t.Fatal(err)
	}

	before := obj.DeepCopyObject()
	cfg := translate.Config{Interval: time.Minute, Timeout: time.Second, Classes: convertClasses(a.Classes), Isolation: isolation}
	res, err := translate.New(cfg).Translate(obj, nil)
	if !reflect.DeepEqual(obj, before) {
		t.Errorf("%s: the object has changed", spec)
	}
	if err != nil {
		return nil, err
	}
	return res.Scrapes[0], nil
}

func TestObjectsGetTheCredentialsOfTheirClass(t *testing.T) {
	var isolation kube.Isolation
	f := func(obj runtime.Object, spec, want string) {
		t.Helper()
		c, err := translateWithClasses(t, isolation, obj, spec)
		if err != nil {
			if !strings.HasPrefix(want, "scrapeClass") || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%s: got %v; want %q", spec, err, want)
			}
			return
		}

		tls := c.HTTPClientConfig.TLSConfig
		got := tls.ServerName + tls.CAFile + tls.CertFile + tls.KeyFile
		if a := c.HTTPClientConfig.Authorization; a != nil {
			got += a.CredentialsFile
		}
		if got != want {
			t.Errorf("%s: got %q; want %q", spec, got, want)
		}
	}
	const pods = "podMetricsEndpoints: [{port: web}], "
	const probe = "prober: {url: 'prober:9115'}, targets: {staticConfig: {static: [a]}}, "

	f(&monitoringv1.PodMonitor{}, pods, "/token")
	f(&monitoringv1.PodMonitor{}, pods+"scrapeClass: token", "/other")
	f(&monitoringv1.PodMonitor{}, pods+"scrapeClass: typo", `scrapeClass: "typo" is not defined`)
	f(&monitoringv1.Probe{}, probe+"scrapeClass: mesh", "mesh/ca/cert/key")
	f(&monitoringv1.ServiceMonitor{}, "endpoints: [{port: web, tlsConfig: {serverName: own}}], scrapeClass: mesh", "own/ca/cert/key")

	isolation.Enabled = true
	f(&monitoringv1.PodMonitor{}, pods, "")
	f(&monitoringv1.PodMonitor{}, pods+"scrapeClass: mesh", "mesh/ca/cert/key")
	f(&monitoringv1.PodMonitor{}, pods+"scrapeClass: token", "scrapeClass: the object could misuse")
	f(&monitoringv1.Probe{}, probe, "")
	f(&monitoringv1.Probe{}, probe+"scrapeClass: mesh", "scrapeClass: the object could misuse")

	isolation.Trusted = []string{"shop"}
	f(&monitoringv1.PodMonitor{}, pods, "/token")
}

func TestRulesOfAClassPrecedeThoseOfTheObject(t *testing.T) {
	c, err := translateWithClasses(t, kube.Isolation{}, &monitoringv1.PodMonitor{}, `scrapeClass: mesh, podMetricsEndpoints: [{
		relabelings: [{sourceLabels: [mesh], targetLabel: copy}], metricRelabelings: [{sourceLabels: [team], targetLabel: copy}]}]`)
	if err != nil {
		t.Fatal(err)
	}

	f := func(rules []*relabel.Config, want string, pairs ...string) {
		t.Helper()
		b := labels.NewBuilder(labels.FromStrings(pairs...))
		if !relabel.ProcessBuilder(b, rules...) {
			b.Set("copy", "dropped")
		}
		if got := b.Get("copy"); got != want {
			t.Errorf("%q: got %q; want %q", pairs, got, want)
		}
	}
	f(c.RelabelConfigs, "yes")
	f(c.MetricRelabelConfigs, "none")
	f(c.MetricRelabelConfigs, "shop", "team", "shop")
	f(c.MetricRelabelConfigs, "dropped", "a", "1")

	hasNodes := c.ServiceDiscoveryConfigs[0].(*kubernetes.SDConfig).AttachMetadata.Node
	if !hasNodes || c.ScrapeFallbackProtocol != config.OpenMetricsText1_0_0 {
		t.Errorf("got nodes: %t, and the protocol %s", hasNodes, c.ScrapeFallbackProtocol)
	}
}

func TestInvalidClassesAreRejected(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		err := syntax.Unmarshal([]byte("forward_to = []"+classBlocks+"scrape_class {\n"+body+"\n}"), new(operatorArgs))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v; want %q", body, err, want)
		}
	}
	f(`name = ""`, "must not be empty")
	f(`name = "mesh"`, "rename one")
	f("name = `a`\ndefault = true", "both have default")
	f("name = `a`\nfallback_scrape_protocol = `text`", "unknown scrape protocol")
	f("name = `a`\ntls_config { cert_file = `/cert` }", "key")
}
