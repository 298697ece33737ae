package translate

import (
	"encoding/json"
	"testing"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// Every user of a cluster who may create objects writes this input.
func FuzzObjectSpec(f *testing.F) {
	const (
		rules    = `[{"sourceLabels":["a"],"regex":"(.*)","targetLabel":"b","replacement":"$1"},{"action":"hashmod","modulus":2,"targetLabel":"c"}]`
		settings = `"interval":"30s","params":{"a":["b"]},"metricRelabelings":` + rules + `,"tlsConfig":{"ca":{"configMap":{"name":"c","key":"ca"}}},` +
			`"basicAuth":{"username":{"name":"s","key":"user"},"password":{"name":"s","key":"pass"}}`
		selector = `"selector":{"matchLabels":{"a":"b"},"matchExpressions":[{"key":"c","operator":"In","values":["d"]}]},"namespaceSelector":{"any":true}`
	)
	lookup, tr := newFakeLookup(f), New(Config{Interval: time.Minute, Timeout: 10 * time.Second})
	translate := func(kind uint8, spec []byte) (Result, error) {
		obj := fuzztest.Pick([]runtime.Object{
			&monitoringv1.PodMonitor{}, &monitoringv1.ServiceMonitor{}, &monitoringv1.Probe{}, &monitoringv1alpha1.ScrapeConfig{},
		}, kind)
		if err := json.Unmarshal([]byte(`{"metadata":{"name":"o","namespace":"shop"},"spec":`+string(spec)+"}"), obj); err != nil {
			return Result{}, err
		}
		return tr.Translate(obj, lookup)
	}
	for kind, spec := range []string{
		`{` + selector + `,"sampleLimit":5,"podMetricsEndpoints":[{"port":"web",` + settings + `}]}`,
		`{` + selector + `,"jobLabel":"a","bodySizeLimit":"1MB","endpoints":[{"targetPort":80,"relabelings":` + rules + `,` + settings + `}]}`,
		`{"prober":{"url":"prober:9115"},"module":"m","interval":"30s","targets":{"staticConfig":{"static":["a"],"labels":{"a":"b"}}}}`,
		`{"relabelings":` + rules + `,"staticConfigs":[{"targets":["a:1"]}],"httpSDConfigs":[{"url":"http://a"}],"dnsSDConfigs":[{"names":["a"]}],` +
			`"kubernetesSDConfigs":[{"role":"Pod","selectors":[{"role":"Pod","label":"a=b"}]}],"consulSDConfigs":[{"server":"a:8500"}]}`,
	} {
		if _, err := translate(uint8(kind), []byte(spec)); err != nil {
			f.Fatalf("seed %d: %v", kind, err)
		}
		f.Add(uint8(kind), []byte(spec))
	}
	f.Fuzz(func(t *testing.T, kind uint8, spec []byte) {
		fuzztest.CheckAllocation(t, len(spec), func() {
			res, err := translate(kind, spec)
			for _, c := range res.Scrapes {
				if err != nil || c.ScrapeInterval <= 0 || c.ScrapeTimeout > c.ScrapeInterval {
					t.Errorf("the job has the interval %s and the timeout %s; the error is %v", c.ScrapeInterval, c.ScrapeTimeout, err)
				}
			}
		})
	})
}
