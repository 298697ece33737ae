package translate

import (
	"cmp"
	"fmt"
	"slices"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"k8s.io/apimachinery/pkg/runtime"
)

// buildClass returns the only scrape class of the Prometheus resource for obj: the one that applies
// to obj, with the settings that all objects get.
func (t *Translator) buildClass(obj runtime.Object) (monitoringv1.ScrapeClass, error) {
	name := scrapeClassOf(obj)
	class, found := t.findClass(name)
	if name != "" && !found {
		return class, fmt.Errorf("scrapeClass: %q is not defined; "+
			"add a scrape_class block (in the chart: metrics.monitors.scrapeClasses)", name)
	}

	if t.conf.Isolation.Restricts(namespaceOf(obj)) {
		hadCredentials := removeCredentials(&class, obj)
		if hadCredentials && name != "" {
			return class, fmt.Errorf("scrapeClass: the object could misuse the credentials of %q; %s", name, IsolationRemedy)
		}
	}

	class.Name = cmp.Or(class.Name, "default")
	class.Default = new(true)
	class.FallbackScrapeProtocol = cmp.Or(class.FallbackScrapeProtocol, new(monitoringv1.PrometheusText0_0_4))
	class.Relabelings = append(buildOriginRules(obj), class.Relabelings...)
	return class, nil
}

// findClass returns a copy of the class with this name, or of the default class if name is empty.
func (t *Translator) findClass(name string) (monitoringv1.ScrapeClass, bool) {
	i := slices.IndexFunc(t.conf.Classes, func(c monitoringv1.ScrapeClass) bool {
		isDefault := c.Default != nil && *c.Default
		return c.Name == name || (name == "" && isDefault)
	})
	if i < 0 {
		return monitoringv1.ScrapeClass{}, false
	}
	return *t.conf.Classes[i].DeepCopy(), true
}

// removeCredentials removes the credentials that a restricted object could misuse, and reports whether
// the class had any. The object's pods could reuse a token. They cannot reuse a client certificate,
// but a prober can be any host.
func removeCredentials(class *monitoringv1.ScrapeClass, obj runtime.Object) (removed bool) {
	removed = class.Authorization != nil
	class.Authorization = nil

	_, isProbe := obj.(*monitoringv1.Probe)
	if tls := class.TLSConfig; isProbe && tls != nil && tls.KeyFile != "" {
		tls.CertFile = ""
		tls.KeyFile = ""
		removed = true
	}
	return removed
}

// scrapeClassOf returns the scrape class that an object names; empty: none.
func scrapeClassOf(obj runtime.Object) string {
	var name *string
	switch v := obj.(type) {
	case *monitoringv1.PodMonitor:
		name = v.Spec.ScrapeClassName
	case *monitoringv1.ServiceMonitor:
		name = v.Spec.ScrapeClassName
	case *monitoringv1.Probe:
		name = v.Spec.ScrapeClassName
	case *monitoringv1alpha1.ScrapeConfig:
		name = v.Spec.ScrapeClassName
	}

	if name == nil {
		return ""
	}
	return *name
}

// buildOriginRules returns rules that expose a ScrapeConfig's namespace and name as meta labels to
// its own rules. The targets of other kinds get such labels from discovery.
func buildOriginRules(obj runtime.Object) []monitoringv1.RelabelConfig {
	c, ok := obj.(*monitoringv1alpha1.ScrapeConfig)
	if !ok {
		return nil
	}
	return []monitoringv1.RelabelConfig{
		{TargetLabel: "__meta_kubernetes_scrapeconfig_namespace", Replacement: &c.Namespace},
		{TargetLabel: "__meta_kubernetes_scrapeconfig_name", Replacement: &c.Name},
	}
}
