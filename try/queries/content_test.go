package queries

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
)

const panelJSON = `{"gnetId": 1, "panels": [{"title": "P", "targets": [{"expr": "a_total"}]}]}`

func compressText(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write([]byte(text))
	_ = w.Close()
	return b.String()
}

func encodeBase64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func formatOperatorDashboard(spec string) string {
	return "kind: GrafanaDashboard\nmetadata: {name: d, namespace: a}\nspec: {" + spec + "}\n"
}

// dropTotal returns the result of dropping a_total for one file.
func dropTotal(t *testing.T, name, content string) Result {
	t.Helper()
	f, err := decodeFile(name, strings.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	return linkFiles([]*File{f}).Check(Drop(Matching(narrowTo(nil, newMetric("a_total")))))
}

func TestWrappedDashboardKeepsItsPlaces(t *testing.T) {
	f := func(content string) {
		t.Helper()
		r := dropTotal(t, "f", content)
		if r.Verdict != Breaks || len(r.Findings) != 1 || r.Findings[0].Place != `panel "P"` {
			t.Errorf("%s: got %+v", content, r)
		}
	}
	packed := encodeBase64(compressText(panelJSON))
	configMap := "{kind: ConfigMap, metadata: {name: c}, binaryData: {k: " + packed + "}}"

	f(panelJSON)
	f(configMap)
	f("extraObjects: [" + configMap + "]")
	f("{kind: Secret, data: {1: " + encodeBase64(panelJSON) + "}}")
	f("{kind: Secret, stringData: {k: '" + panelJSON + "'}}")
	f(formatOperatorDashboard("url: '', json: '" + panelJSON + "'"))
	f(formatOperatorDashboard("gzipJson: " + packed))
	f(formatOperatorDashboard("configMapRef: {name: c, key: k}") + "---\n" + configMap)
	f("dashboardsConfigMaps: {default: c}\n---\n" + configMap)
	f("dashboards: {default: {d: {json: '" + panelJSON + "'}, e: {file: ./f}}}")
	f("libraryPanel: {uid: u}\n---\n{kind: GrafanaLibraryPanel, spec: {uid: u, gzipJson: " + packed + "}}")
}

func TestUnreadContentMakesAllMetricsUnknown(t *testing.T) {
	f := func(name, content, want string) {
		t.Helper()
		if r := dropTotal(t, name, content); r.Verdict != Unknown || !strings.Contains(summarise(r), want) {
			t.Errorf("%.200q\n got %s\nwant %s", content, summarise(r), want)
		}
	}

	f("f", formatOperatorDashboard("grafanaCom: {id: 1}"), `GrafanaDashboard "d": its content comes from the field grafanaCom`)
	f("f", formatOperatorDashboard(`url: x, json: '{"expr": "up"}'`), "the field url")
	f("f", formatOperatorDashboard(`jsonnet: "{expr: 'up'}"`), "the field jsonnet")
	f("f", formatOperatorDashboard("future: x"), "an unknown field")
	f("f", formatOperatorDashboard("gzipJson: "+encodeBase64(compressText(panelJSON)[:30])), "cannot be decoded")
	f("f", formatOperatorDashboard(`json: '{"panels": [{"libraryPanel": {"uid": "u"}, "targets": []}]}'`), "library panel")

	refers := formatOperatorDashboard("configMapRef: {name: c, key: k}") + "---\n"
	f("f", refers, `ConfigMap "c"`)
	f("f", refers+"{kind: ConfigMap, metadata: {name: c}, data: {other: x}}", `ConfigMap "c"`)
	f("f", refers+"{kind: ConfigMap, metadata: {name: c, namespace: b}, data: {k: x}}", `ConfigMap "c"`)
	f("f", "{kind: ConfigMap, data: {d.json.url: x}}", "a URL")
	f("f", "{kind: Secret, data: {d.json: 'ENC[AES256_GCM]'}}", "decrypt")

	f("f", "expr: up\ngrafana: {dashboards: {default: {d: {gnetId: 1860}}}}", `dashboard "d": its content comes from grafana.com`)
	f("f", "values: |\n  dashboards:\n    default: {d: {url: x}}", "a URL")
	f("f", "dashboards: {default: {d: {file: d.json}}}", "d.json is not among")
	f("f.yaml", "{{ if .on }}\nkind: GrafanaDashboard\n{{ end }}", "render")
	f("f.yaml", `groups: [{name: a, rules: [{record: b, expr: "sum(cut_met`, "unexpected end of stream")
	f("f.libsonnet", "import 'mixin.libsonnet'", "Jsonnet")
	f("f.json", "version https://git-lfs.github.com/spec/v1", "Git LFS")

	var archive bytes.Buffer
	_ = tar.NewWriter(&archive).WriteHeader(&tar.Header{Name: "d.json.gz"})
	f("f", compressText(archive.String()), "unpack")
	f("f", compressText(compressText(panelJSON)), "unpack")
	f("f", "PK\x03\x04", "unpack")

	f("f", `See {__name__=~"a_.*"}.`, noQuery)
	f("f", `See {__name__=~"b|" + more}.`, noQuery)
	f("f", strings.Repeat(`See {__name__=~"b"}.`, maxPatterns+1), noQuery)
}

func TestOrdinaryFilesUseNoMetric(t *testing.T) {
	f := func(name, content string) {
		t.Helper()
		if r := dropTotal(t, name, content); r.Verdict != NotUsed {
			t.Errorf("%q: got %+v", content, r)
		}
	}
	f("README.md", "Install:\n```\nkind: GrafanaDashboard\ngnetId: 1\n```\nTry {__name__=~\"b_.*\"}.")
	f("f.png", "\x89PNG\r\n\x1a\na_total")
	f("f.yaml", "{kind: Deployment, spec: {envFrom: [{configMapRef: {name: c}}], url: x}}")
	f("f.yaml", "{kind: CustomResourceDefinition, spec: {names: {kind: GrafanaDashboard}}}")
	f("f.yaml", "{kind: Secret, data: {password: eA==, empty: null}}")
}

func TestProblemsDoNotQuoteSecrets(t *testing.T) {
	problems := newSet(t, "{kind: Secret, stringData: {password: '*hunter2'}}").Files[0].Problems
	if len(problems) != 1 || strings.Contains(problems[0], "hunter2") {
		t.Errorf("got %q", problems)
	}
}

func TestSmallFileNeedsLittleMemory(t *testing.T) {
	f := func(content, want string) {
		t.Helper()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := dropTotal(t, "f", content)
		runtime.ReadMemStats(&after)

		allocated := after.TotalAlloc - before.TotalAlloc
		if r.Verdict != Unknown || !strings.Contains(summarise(r), want) || allocated > 64<<20 {
			t.Errorf("%.50s: got %s with %d bytes, want %s", content, summarise(r), allocated, want)
		}
	}
	f("expr: "+strings.Repeat("a_total+", 8000)+"1", "tokens")
	f("expr: "+strings.Repeat("a_total+", 1000)+"1", "nested operations")
	f("expr: "+strings.Repeat("(", 30000)+"a_total"+strings.Repeat(")", 30000), "tokens")
	f("expr: a_total{a=~'"+strings.Repeat("[ab]{1000}", 3000)+"'}", "repetitions")
	f("a: &a "+strings.Repeat("x", 1<<18)+"\nb: ["+strings.Repeat("*a,", 1000)+"]", "aliases")

	nested := "expr: up"
	for range maxEmbeddingDepth + 1 {
		nested = fmt.Sprintf("a: %q", nested)
	}
	f(nested, "embedded documents")

	numbers := compressText("[" + strings.Repeat("0,", 2<<20) + "0]")
	f(formatOperatorDashboard("gzipJson: "+encodeBase64(numbers)), "expands")
	if _, err := decodeFile("f", strings.NewReader(numbers)); !errors.Is(err, errTooCompressed) {
		t.Errorf("got %v", err)
	}
}

func TestDataSourcesNeedQueriesInAnotherPath(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"sources": "datasources: [{type: prometheus}]", "panel": panelJSON} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := Read("sources", "panel"); err != nil {
		t.Error(err)
	}
	if _, err := Read("sources"); err == nil {
		t.Error("data sources alone are accepted")
	}
}
