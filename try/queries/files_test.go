package queries

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/relabel"
	"golang.org/x/text/encoding/unicode"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

const ruleFile = `groups:
- name: shop
  rules:
  - alert: Errors
    expr: rate(a_total[5m]) > 1
    annotations: {summary: "{{ $labels.pod }} fails"}
`

const ruleVerdict = `breaks: f, alert "Errors": shows pod in its legend or annotations`

func indent(text, prefix string) string {
	return prefix + strings.ReplaceAll(text, "\n", "\n"+prefix) + "\n"
}

// fileCases have the content of a file, and the verdict on aggregating a_total.
var fileCases = [][2]string{
	{ruleFile, ruleVerdict},
	{`{"panels": [{"targets": [{"expr": "up", "query": "SELECT x FROM $m WHERE $timeFilter"}]}]}`, "not used"},
	{`{"panels": [{"datasource": {"type": "redis-datasource"}, "targets": [{"query": "get $key"}]}]}`, "not used"},
	{`{"query": "up", "externalRules": [{"seriesQuery": "a_total"}]}`, "unknown"},
	{"kind: Service\n---\nkind: List\nitems:\n- kind: PrometheusRule\n  spec:\n" + indent(ruleFile, "    "), ruleVerdict},
	{`{"dashboard": {"rows": [{"panels": [{"title": "Row", "panels": [{"title": "P", "targets": [{"expr": "a_total"}]}]}]}]}}`,
		`breaks: f, panel "P"`},
	{"kind: ConfigMap\ndata:\n  d.json: |\n    {\"panels\": [{\"id\": 7, \"targets\": [{\"expr\": \"a_total\"}]}]}",
		`breaks: f, entry "d.json", panel 7`},
	{`{"__elements": {"u": {"uid": "u", "model": {"title": "L", "targets": [{"expr": "a_total"}]}}}}`, `breaks: f, panel "L"`},
	{`{"annotations": {"list": [{"name": "N", "expr": "a_total"}]}}`, `breaks: f, annotation "N"`},
	{`{"templating": {"list": [{"type": "query", "name": "v", "query": {"query": "label_values(a_total,pod)"}}]}}`,
		`breaks: f, variable "v": lists the values of pod`},
	{`{"spec": {"elements": {"e": {"kind": "Panel", "spec": {"title": "V2", "data": {"spec": {"queries": [
		{"spec": {"query": {"kind": "DataQuery", "group": "prometheus", "spec": {"expr": "a_total"}}}}]}}}}}}}`, `breaks: f, panel "V2"`},
	{`{"variables": [{"kind": "QueryVariable", "spec": {"name": "v",
		"query": {"kind": "prometheus", "spec": {"query": "label_values(a_total, job)"}}}}]}`, "safe"},
	{"groups:\n- rules:\n  - title: G\n    condition: B\n    data:\n    - model: {expr: a_total}", `breaks: f, alert "G"`},

	{`{"panels": [{"datasource": {"type": "loki"}, "targets": [{"expr": "{job=\"a\"}"}]}]}`, "not used"},
	{`{"panels": [{"datasource": "$l", "targets": [{"expr": "{job=\"a\"}"}]}],
		"templating": {"list": [{"type": "datasource", "name": "l", "query": "loki"}]}}`, "not used"},
	{`{"panels": [{"datasource": {"type": "loki"}, "panels": [{"targets": [{"expr": "a_total"}]}]}]}`, "breaks"},
	{`{"panels": [{"datasource": "loki-metrics", "targets": [{"expr": "a_total"}]}]}`, "breaks"},

	{`{"panels": [{"interval": "5m", "targets": [{"expr": "sum(rate(a_total[$__interval]))"}]}]}`, "safe"},
	{`{"panels": [{"targets": [{"interval": "15s", "expr": "sum(rate(a_total[$__rate_interval]))"}]}]}`, "breaks"},
	{`{"panels": [{"targets": [{"expr": "sum(rate(a_total[$w])) > $n"}]}], "templating": {"list": [
		{"type": "interval", "name": "w", "query": "1h,5m"}, {"type": "custom", "name": "n", "query": "1, 2"}]}}`, "safe"},
	{`{"panels": [{"targets": [{"expr": "sum(rate(a_total[5m]))"}]}],
		"templating": {"list": [{"type": "adhoc", "filters": [{"key": "pod"}]}]}}`, "breaks"},

	{"ry\"}}\n{\"params\": {\"query\": \"up\"}}\n{\"params\": {\"query\": \"a_total\"}}\n", "breaks: f, line 3"},
	{"{\"params\": {\"query\": \"up\"}}\n{\"params\": {\"query\": \"a_total", "unknown: f, line 2: not an entry"},
	{`{"panels": [{"targets": [{"expr": "a_total"`, "unknown: f: neither JSON nor YAML"},
	{"kind: Other\nsignal: a_total\n---\nexpr: sum(rate(a_total[5m]))", "unknown: f: no query found"},
	{"Notes on b_total.", "not used"},
}

func checkTotal(t testing.TB, s *Set) string {
	return summarise(s.Check(Aggregate(Aggregation{Rule: newRule(t, "a_total", aggregation.ByName)})))
}

func TestQueriesAreFoundInAllFormats(t *testing.T) {
	encodings := map[string]func(string) string{
		"plain":   func(s string) string { return s },
		"Windows": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16": func(s string) string {
			encoded, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s)
			return encoded
		},
		"gzip": func(s string) string {
			var b bytes.Buffer
			w := gzip.NewWriter(&b)
			_, _ = w.Write([]byte(s))
			_ = w.Close()
			return b.String()
		},
	}

	for name, encode := range encodings {
		for _, c := range fileCases {
			if got := checkTotal(t, newSet(t, encode(c[0]))); !strings.HasPrefix(got, c[1]) {
				t.Errorf("%s: %s\n got %s\nwant %s", name, c[0], got, c[1])
			}
		}
	}
}

func TestEachFileIsReadOnceAndNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(path, text string) {
		must(os.MkdirAll(filepath.Dir(path), 0o700))
		must(os.WriteFile(path, []byte(text), 0o600))
	}
	write("mount/..2026/rules.yaml", ruleFile)
	write("mount/uses.json", `{"panels": [{"libraryPanel": {"uid": "u", "name": "Shared"}}]}`)
	write("notes/README", "text")
	must(os.Symlink("..2026", "mount/..data"))
	must(os.Symlink("..data/rules.yaml", "mount/rules.yaml"))
	must(os.Symlink(".", "mount/cycle"))

	set, err := Read("mount", "mount/rules.yaml")
	must(err)
	if len(set.Files) != 2 || set.Files[0].Path != "mount/rules.yaml" || set.Files[0].Queries != 1 {
		t.Fatalf("got %+v", set.Files)
	}
	if got := strings.Join(set.Files[1].Problems, ""); !strings.HasPrefix(got, `library panel "Shared"`) {
		t.Errorf("the problems are %q", got)
	}

	for path, want := range map[string]string{"notes": "notes has no PromQL query", "missing": "no such file"} {
		if _, err := Read("mount", path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", path, err, want)
		}
	}
}

func newFileChecker(t *testing.T, format string) func(part, want string) {
	return func(part, want string) {
		t.Helper()
		if got := checkTotal(t, newSet(t, fmt.Sprintf(format, part))); !strings.HasPrefix(got, want) {
			t.Errorf("%s\n got %s\nwant %s", part, got, want)
		}
	}
}

func TestQueryInTemplateMakesItsMetricsUnknown(t *testing.T) {
	const want = `unknown: f, alert "A": has a query in a template`
	for _, key := range []string{"annotations", "labels"} {
		f := newFileChecker(t, "alert: A\nexpr: sum(rate(a_total[5m]))\n"+key+": {d: %q}")

		f(`{{ range query "topk(3, sum by (pod) (rate(a_total[5m])))" }}{{ .Labels.pod }}{{ end }}`, want)
		f(`{{ with printf "a_total{job=\"%s\"}" $labels.job | query }}{{ . | first | value }}{{ end }}`, want)
		f("{{ $q := `a_total{}` }}{{query $q}}", want)
		f(`{{ query (printf "%s_total{}" $labels.name) }}`, want)
		f(`{{ query "{job='a'}" }}`, want)

		f(`{{ query (printf "b_total{job='%s'}" $labels.job) }}`, "safe")
		f(`{{ $labels.query }} {{ print " query " }}: the query for a_total is {{ $value }}`, "safe")
	}
}

func TestRangeFollowsTheFile(t *testing.T) {
	const short = `breaks: f, panel "P": has a range of 1m`
	for _, window := range []string{"$__range", "${__range_s}s", "${__range_ms}ms"} {
		targets := `"title": "P", "targets": [{"expr": "sum(increase(a_total[` + window + `]))"}]`

		f := newFileChecker(t, `{"time": {"from": "now-6h"}, "panels": [{`+targets+`}, {%s, `+targets+`}]}`)
		f(`"timeFrom": null`, "safe")
		f(`"timeFrom": "1h"`, "safe")
		f(`"timeFrom": "1m"`, short)
		f(`"timeFrom": "now-1m"`, short)
		f(`"timeFrom": "$v"`, "unknown")
		f(`"queryOptions": {"timeFrom": "1m"}`, short)
		f(`"relativeTimeRange": {"from": 60, "to": 0}`, short)

		f = newFileChecker(t, `{%s, "panels": [{`+targets+`}]}`)
		f(`"time": {"from": "now-1m", "to": "now"}`, short)
		f(`"time": {"from": "now-6m", "to": "now-5m"}`, short)
		f(`"timeSettings": {"from": "now-1m", "to": "now"}`, short)
		f(`"time": {"from": "now/d", "to": "now/d"}`, "safe")
	}
}

func TestConstantsAreResolvedInMatchers(t *testing.T) {
	f := func(kind, value string, want Verdict) {
		t.Helper()
		set := newSet(t, fmt.Sprintf(`{"panels": [{"targets": [{"expr": "a_total{job=~'$j'}"}]}],
			"templating": {"list": [{"name": "j", "type": %q, "query": %q}]}}`, kind, value))
		if got := set.Check(Drop(Matching(newRule(t, `{job="a"}`, "").Match))).Verdict; got != want {
			t.Errorf("%s %s: got %s, want %s", kind, value, got, want)
		}
	}
	f("constant", "b", NotUsed)
	f("constant", "a", Breaks)
	f("constant", "${VAR_JOB}", Breaks)
	f("textbox", "b", Breaks)
}

func TestExemplarsAreACondition(t *testing.T) {
	f := func(exemplar bool, want int) {
		t.Helper()
		set := newSet(t, fmt.Sprintf(`{"targets": [{"expr": "sum(rate(a_total[5m]))"},
			{"expr": "sum(rate(a_total[5m]))", "exemplar": %t}]}`, exemplar))

		r := set.Check(Aggregate(Aggregation{Rule: newRule(t, "a_total", aggregation.ByName)}))
		if r.Verdict != Safe || len(r.Conditions) != want || slices.Contains(r.Conditions, exemplarCondition) != exemplar {
			t.Errorf("exemplar is %t: got %+v", exemplar, r)
		}
	}
	f(false, 0)
	f(true, 1)
}

func TestMissingLibraryPanelMakesAllMetricsUnknown(t *testing.T) {
	const uses = `{"panels": [{"libraryPanel": {"uid": "u", "name": "L"}}, {"targets": [{"expr": "up"}]}]}`
	const model = `{"uid": "u", "model": {"targets": [{"expr": "up"}]}}`

	dropUnsent := &relabel.Config{Action: relabel.Drop, Regex: relabel.MustNewRegexp("rare")}
	dropUnsent.SourceLabels = append(dropUnsent.SourceLabels, "__name__")
	effects := []Effect{
		Aggregate(Aggregation{Rule: newRule(t, "a_total", aggregation.ByName)}),
		Drop(Matching(newRule(t, `{job="a", __name__!="up"}`, "").Match)),
		Drop(Unsent{DroppedBy: dropUnsent}),
	}

	f := func(content, want string) {
		t.Helper()
		set := newSet(t, content)
		for i, e := range effects {
			if got := summarise(set.Check(e)); got != want {
				t.Errorf("effect %d: got %q, want %q", i, got, want)
			}
		}
	}
	f(uses, `unknown: f, library panel "L": its queries are in none of these files; export it too`)
	f(uses+model, "not used")
}

// No file causes a panic, and each is either used or has a problem that names it.
func FuzzFileIsReadOrNamed(f *testing.F) {
	for _, c := range fileCases {
		f.Add(c[0])
	}
	f.Fuzz(func(t *testing.T, content string) {
		file, err := decodeFile("f", strings.NewReader(content))
		if err != nil {
			return
		}

		checkTotal(t, &Set{Files: []*File{file}})
		if len(file.unread) > len(file.Problems) {
			t.Errorf("%d parts are not understood, but the problems are %q", len(file.unread), file.Problems)
		}
	})
}

func FuzzUnparsedQueryIsNeverSafe(f *testing.F) {
	f.Add(`topk($n, sum by ([[g]]) (rate(a_total{$f, a="${b:regex}"}[${w}m:$s] offset $o) * $k)) # $c`)
	f.Add(`label_values(a_total{a="\"$b"}, ${c})`)
	f.Fuzz(func(t *testing.T, text string) {
		set := newQuerySet(text)
		set.Check(ChangeLabels(Matching(nil), []string{"pod"}))

		got := checkTotal(t, set)
		unread := set.Files[0].queries[0].unread
		if unread != nil && strings.Contains(unread.text, "a_total") && !strings.HasPrefix(got, "unknown") {
			t.Errorf("%s is %s", text, got)
		}
	})
}
