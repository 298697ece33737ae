package rulesync

import (
	"encoding/json"
	"net/http"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"go.yaml.in/yaml/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzRulerResponse(f *testing.F) {
	const ours = "name: g\nrules:\n- {alert: A, expr: up==0}\n- {alert: A, expr: up==0}\n"
	f.Add([]byte("ns:\n- name: g\n  interval: 1m\n  rules:\n  - &r {alert: A, expr: up == 0, for: 5m, labels: {a: b}}\n  - *r\n"))
	f.Add([]byte("template_files: {a: b}\nalertmanager_config: |\n  route: {receiver: r}\n  receivers: [{name: r}]\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		r := Ruler{URL: "http://127.0.0.1", Client: &http.Client{Transport: fuzztest.Response{Status: http.StatusOK, Body: body}}}
		fuzztest.CheckAllocation(t, len(body), func() {
			groups, _ := r.listGroups(t.Context())
			for place, text := range groups {
				if text == "" {
					t.Errorf("the group %v has no text", place)
				}
				new(syncState).isInSync(Settings{}, Group{Place: place, Text: ours}, text)
			}
			if d, err := Alertmanager(r).readConfig(t.Context()); err == nil {
				d.equal(Document{Templates: d.Templates})
				d.summary()
			}
		})
	})
}

// The input is the spec of a PrometheusRule, and of an AlertmanagerConfig.
func FuzzObjectSpec(f *testing.F) {
	f.Add([]byte(`{"groups":[{"name":"g","interval":"1m","limit":1,"rules":[{"alert":"A","expr":"sum by (a) (rate(x{b=~\"c\"}[5m])) > 1","for":"5m",
		"labels":{"a":"b"}},{"record":"r","expr":1}]}]}`))
	f.Add([]byte(`{"route":{"receiver":"r","groupBy":["a"],"matchers":[{"name":"a","value":"b","matchType":"=~"}],"routes":[{"receiver":"r","muteTimeIntervals":["m"]}]},
		"receivers":[{"name":"r","webhookConfigs":[{"url":"http://a","httpConfig":{"authorization":{"credentials":{"name":"s","key":"k"}}}}],
		"slackConfigs":[{"apiURL":{"name":"s","key":"k"}}],"emailConfigs":[{"to":"a@b","from":"a@b","smarthost":"a:25"}]}],
		"inhibitRules":[{"sourceMatch":[{"name":"a","value":"b"}],"equal":["c"]}],
		"muteTimeIntervals":[{"name":"m","timeIntervals":[{"times":[{"startTime":"01:00","endTime":"02:00"}],"weekdays":["monday:friday"],"months":["1:3"]}]}]}`))
	base := Base{Config: "route: {receiver: x}\nreceivers: [{name: x}]", Strategy: "OnNamespace"}
	lookup := func(translate.Ref) (translate.Content, error) {
		return translate.Content{Bytes: map[string][]byte{"k": []byte("http://a")}}, nil
	}
	settings := Settings{Matchers: []Matcher{{Name: "cluster", Value: "west"}}}
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "o"}
	f.Fuzz(func(t *testing.T, spec []byte) {
		fuzztest.CheckAllocation(t, len(spec), func() {
			if o := (&monitoringv1.PrometheusRule{ObjectMeta: meta}); json.Unmarshal(spec, &o.Spec) == nil {
				groups, _ := settings.Groups(o)
				for _, g := range groups {
					var decoded groupSpec
					if err := yaml.Unmarshal([]byte(g.Text), &decoded); err != nil || decoded.Name != g.Name {
						t.Errorf("the group %q is encoded as %q: %v", g.Name, g.Text, err)
					}
				}
			}
			if o := (&monitoringv1alpha1.AlertmanagerConfig{ObjectMeta: meta}); json.Unmarshal(spec, &o.Spec) == nil {
				if v, err := base.renderObject(t.Context(), o, lookup); err == nil && v.text == "" {
					t.Error("the configuration is empty")
				}
			}
		})
	})
}
