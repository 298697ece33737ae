package rulesync

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/prometheus/model/labels"
	"sigs.k8s.io/yaml"
)

const uid = "61061eff-4b08-4b19-8b5c-1f4c4b2a8a34"

// newRuleObject returns a PrometheusRule with this spec.
func newRuleObject(t *testing.T, name, spec string) *monitoringv1.PrometheusRule {
	t.Helper()
	r := new(monitoringv1.PrometheusRule)
	if err := yaml.Unmarshal([]byte("spec:\n  "+strings.ReplaceAll(strings.TrimSpace(spec), "\n", "\n  ")), r); err != nil {
		t.Fatal(err)
	}
	r.APIVersion, r.Kind = "monitoring.coreos.com/v1", "PrometheusRule"
	r.Namespace = "shop"
	r.Name = name
	r.UID = uid
	return r
}

func TestObjectBecomesGroups(t *testing.T) {
	r := newRuleObject(t, "web", `
groups:
- name: errors
  interval: 30s
  limit: 5
  partial_response_strategy: warn
  labels: {team: a}
  rules:
  - alert: Many
    expr: rate(errors_total[5m]) > 1
    for: 5m
    labels: {severity: page, cluster: wrong}
    annotations: {summary: "{{ $value }}"}
  - record: errors:rate
    expr: 1
`)
	r.Annotations = map[string]string{sourceTenants: "a, b"}
	s := Settings{Prefix: "alloy", Separator: "/", Labels: map[string]string{"cluster": "eu"}}
	got, err := s.Groups(r)
	want := []Group{{Place: Place{"alloy/shop/web/" + uid, "errors"}, Text: `name: errors
interval: 30s
limit: 5
labels:
  team: a
source_tenants:
- a
- b
rules:
- alert: Many
  expr: rate(errors_total[5m]) > 1
  for: 5m
  labels:
    cluster: eu
    severity: page
  annotations:
    summary: '{{ $value }}'
- record: errors:rate
  expr: "1"
  labels:
    cluster: eu
`}}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(err, diff)
	}
}

func TestMatchersAreSetInEverySelector(t *testing.T) {
	f := func(l Language, expr, want string) {
		t.Helper()
		got, err := l.injectMatchers(expr, []Matcher{{Name: "cluster", Type: labels.MatchEqual, Value: "eu"}, {Name: "ns", Type: labels.MatchRegexp, FromLabel: "space"}}, map[string]string{"space": "a|b"})
		if err != nil || got != want {
			t.Errorf("%s:\ngot  %s %v\nwant %s", expr, got, err, want)
		}
	}
	f(PromQL, `up`, `up{cluster="eu",ns=~"a|b"}`)
	f(PromQL, `rate(x{cluster="us", a="{b}"}[5m]) / on (c) sum by (c) (y offset 5m)`,
		`rate(x{a="{b}",cluster="eu",ns=~"a|b"}[5m]) / on (c) sum by (c) (y{cluster="eu",ns=~"a|b"} offset 5m)`)
	f(PromQL, `1 + 1`, `1 + 1`)
	f(LogQL, `sum(rate({app="x", cluster=~"u.s"} |= "{a}" | line_format "{{.b}}" [5m]))`,
		`sum(rate({app="x", cluster="eu", ns=~"a|b"} |= "{a}" | line_format "{{.b}}" [5m]))`)
	f(LogQL, "count_over_time({a=`}`}[1m]) # not {this}\n/ count_over_time({}[1m])",
		"count_over_time({a=`}`, cluster=\"eu\", ns=~\"a|b\"}[1m]) # not {this}\n/ count_over_time({cluster=\"eu\", ns=~\"a|b\"}[1m])")
}

func TestInvalidObjectErrorNamesLocation(t *testing.T) {
	f := func(s Settings, spec, want string) {
		t.Helper()
		if _, err := s.Groups(newRuleObject(t, "x", spec)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
	matching := Settings{Matchers: []Matcher{{Name: "a", Value: "b"}}}
	f(Settings{}, `groups: [{name: g, rules: [{expr: up}]}]`, `group "g", rule 1: set one of record and alert`)
	f(Settings{}, `groups: [{name: g, rules: []}, {name: g, rules: []}]`, `two groups are called "g"`)
	f(matching, `groups: [{name: g, rules: [{alert: A, expr: "up >"}]}]`, `group "g", rule 1: A: 1:5: parse error`)
	f(Settings{Matchers: []Matcher{{Name: "a", FromLabel: "team"}}}, `groups: [{name: g, rules: [{alert: A, expr: up}]}]`, `the object has no label "team"`)
	matching.Language = LogQL
	f(matching, `groups: [{name: g, rules: [{alert: A, expr: '{a="b'}]}]`, "a stream selector does not end")
}

// Injecting matchers is idempotent, and leaves an expression without selectors unchanged.
func FuzzLogQLMatchers(f *testing.F) {
	f.Add(`sum(rate({app="x"} |= "{a}" [5m]))`)
	f.Add("{a=`\"`} # {")
	f.Add(`{a="\""}`)
	add := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "cluster", "eu")}
	f.Fuzz(func(t *testing.T, expr string) {
		once, err := injectLogQLMatchers(expr, add)
		if err != nil {
			return
		}
		twice, err := injectLogQLMatchers(once, add)
		if err != nil || twice != once {
			t.Errorf("%q: once %q, twice %q %v", expr, once, twice, err)
		}
		if indexUnquoted(expr, "{") < 0 && once != expr {
			t.Errorf("%q has no selector and became %q", expr, once)
		}
	})
}
