package rules

import (
	"net/http"
	"testing"

	"github.com/divvy-collector/divvy/internal/fuzztest"
)

func FuzzRulerResponse(f *testing.F) {
	const ours = "name: g\nrules:\n- {alert: A, expr: up==0}\n- {alert: A, expr: up==0}\n"
	f.Add([]byte("ns:\n- name: g\n  interval: 1m\n  rules:\n  - &r {alert: A, expr: up == 0, for: 5m, labels: {a: b}}\n  - *r\n"))
	f.Add([]byte("template_files: {a: b}\nalertmanager_config: |\n  route: {receiver: r}\n  receivers: [{name: r}]\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		r := Ruler{URL: "http://127.0.0.1", Client: &http.Client{Transport: fuzztest.Response{Status: http.StatusOK, Body: body}}}
		fuzztest.CheckAllocation(t, len(body), func() {
			groups, _ := r.list(t.Context())
			for place, text := range groups {
				if text == "" {
					t.Errorf("the group %v has no text", place)
				}
				new(memory).same(Settings{}, Group{Place: place, Text: ours}, text)
			}
			if d, err := Alertmanager(r).read(t.Context()); err == nil {
				d.same(Document{Templates: d.Templates})
				d.owner()
			}
		})
	})
}
