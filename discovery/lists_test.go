package discovery

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/discovery/sdguard"
)

const sampleList = "[\r\n  {\"targets\": [\"a:1\"], \"labels\": {\"site\": \"Zürich\"}}\r\n]"

// A list parses to the same groups however an editor saved it, or is rejected with a reason.
func TestParseHandlesEncodingsAndSyntaxErrors(t *testing.T) {
	f := func(content string, isYAML bool, reason string) {
		t.Helper()
		list, err := parseList([]byte(content), isYAML, "__meta_filepath", "f")
		groups := list.groups
		if reason != "" {
			if err == nil || !strings.Contains(err.Error(), reason) {
				t.Errorf("%q gives %v; want an error with %q", content, err, reason)
			}
			return
		}
		if err != nil || len(groups) != 1 || groups[0].Targets[0]["__address__"] != "a:1" || groups[0].Labels["site"] != "Zürich" {
			t.Errorf("%q gives %v, %v", content, groups, err)
		}
	}
	f(sampleList, false, "")
	f(sampleList, true, "")
	f("- targets: ['a:1']\r\n  labels: {site: Zürich}", true, "")
	f("\xef\xbb\xbf"+sampleList, false, "")
	f("\xef\xbb\xbf"+sampleList, true, "")
	f(strings.ReplaceAll(sampleList, "ü", "\xfc"), false, "line 2 has the byte 0xFC, which is not UTF-8")
	f(strings.ReplaceAll(sampleList, "ü", "\xfc"), true, "not UTF-8")
	f(strings.ReplaceAll(sampleList, "a:1", " a:1\u00a0"), false, "")
	f("", false, "it is empty")
	f("\r\n", true, "it is empty")
	f("[\n {\"targets\": [“a:1”]}]", false, "line 2 is not valid JSON")
	f("targets\na:1\n", false, "line 1 is not valid JSON")
	f(`{"targets": ["a:1"]}`, false, "not a list of groups")
	f("[null]", false, "group 1 is null")
}

func TestOddEntryOfAListCostsNoOther(t *testing.T) {
	f := func(odd, want, wantSkipped string) {
		t.Helper()
		for _, isYAML := range []bool{false, true} {
			list, err := parseList([]byte(`[{"targets": ["a"]}, `+odd+`, {"targets": ["z"]}]`), isYAML, "from", "f")

			var got []string
			for _, g := range list.groups {
				delete(g.Labels, "from")
				for _, target := range g.Targets {
					got = append(got, string(target["__address__"])+g.Labels.String())
				}
			}
			if err != nil || !slices.Equal(got, slices.DeleteFunc([]string{"a{}", want, "z{}"}, func(s string) bool { return s == "" })) {
				t.Errorf("%s, YAML %t: got %s, %v; want %s between its neighbours", odd, isYAML, got, err, want)
			}
			if skipped := strings.Join(list.skipped, "; "); skipped != wantSkipped {
				t.Errorf("%s, YAML %t: skipped %q; want %q", odd, isYAML, skipped, wantSkipped)
			}
		}
	}
	f(`{"targets": ["b"], "labels": {"v": 1.10, "id": 12345678901234567890, "on": true}}`, `b{id="12345678901234567890", on="true", v="1.10"}`, "")
	f(`{"targets": ["b"], "labels": {"none": null, "word": "null"}}`, `b{none="", word="null"}`, "")
	f(`{"targets": "b", "labels": null}`, "b{}", "")
	f(`{"targets": ["b"], "labels": []}`, "b{}", "")
	f(`{"targets": null}`, "", "")
	f(`{"targets": ["b"], "labels": {"roles": ["web"], "k": "v"}}`, `b{k="v"}`, `group 2 has a list or an object as the label "roles"`)
	f(`{"targets": ["b"], "labels": {"__meta_x": {}}}`, "b{}", `group 2 has a list or an object as the label "__meta_x"`)
	f(`{"targets": ["b"], "labels": {"__tenant_id__": ["x"]}}`, "", `group 2 has a list or an object as the label "__tenant_id__"`)
	f(`{"targets": ["b"], "labels": {"": "x"}}`, "b{}", "group 2 has a label without a name")
	f(`{"targets": [{"host": 1}, "b"]}`, "b{}", "group 2 has a list or an object as target 1")
	f(`{"targets": ["b"], "labels": ["x"]}`, "", "group 2 has labels that are not an object with each name once")
	f(`{"targets": ["b"], "lables": {}}`, "", `group 2 has the unknown key "lables"`)
	f(`"b"`, "", "group 2 is not an object with the keys targets and labels, each once")
	f(`null`, "", "group 2 is null")
}

// Skipped entries are counted and named, but the cluster does not wait for them as for a missing list.
func TestAllDocumentsOfAListAreRead(t *testing.T) {
	list, err := parseList([]byte("---\n- targets: [a]\n---\n# none\n---\n- targets: [b]\n"), true, "from", "f")
	if err != nil || len(list.groups) != 2 || list.groups[1].Targets[0]["__address__"] != "b" {
		t.Errorf("got %v, %v", list.groups, err)
	}
}

func TestSkippedEntriesAreNoFailure(t *testing.T) {
	tracker := &problemTracker{}
	log := slog.New(problemHandler{slog.NewTextHandler(io.Discard, nil), tracker})
	f := func(wantProblems string, wantSkipped int, wantFailure bool) {
		t.Helper()
		tracker.endAttempt(time.Now())
		if p := tracker.problems(); p.String() != wantProblems || p.Skipped != wantSkipped || p.HasFailure() != wantFailure {
			t.Errorf("got %#v; want %q, %d skipped, failure %t", p, wantProblems, wantSkipped, wantFailure)
		}
	}
	sdguard.LogSkipped(log, slog.LevelError, "f", []string{"a", "b", "c", "d"})
	f("skipped in f: a; b; c; and 1 more", 4, false)
	sdguard.LogSkipped(log, slog.LevelWarn, "f", []string{"a"})
	f("", 1, false)
	log.Error("down")
	f("down", 0, true)
}

// An unreadable list keeps its last targets, a deleted list loses them, and a path without a match
// is logged.
func TestFilesThatCannotBeReadKeepTheirTargets(t *testing.T) {
	dir := t.TempDir()
	path, absent := filepath.Join(dir, "z\xfcrich.json"), filepath.Join(dir, "no.yml")
	write := func(content string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	conf := Files{Paths: []string{filepath.Join(dir, "*.json"), absent}, Every: time.Nanosecond}
	registry, log := prometheus.NewRegistry(), &bytes.Buffer{}
	m := conf.NewDiscovererMetrics(registry, nil)
	if err := m.Register(); err != nil {
		t.Fatal(err)
	}
	d, err := conf.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.NewTextHandler(log, nil)), Metrics: m})
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	scan := func(want int, message string) {
		t.Helper()
		up := make(chan []*targetgroup.Group, 1)
		log.Reset()
		d.(*fileDiscoverer).scanFiles(t.Context(), up)
		for _, g := range <-up {
			found[g.Source] = len(g.Targets)
		}
		n := 0
		for _, targets := range found {
			n += targets
		}
		if n != want || !strings.Contains(log.String(), message) || !strings.Contains(log.String(), "no file matches "+absent) {
			t.Errorf("%d targets; want %d, and %q in the log:\n%s", n, want, message, log)
		}
		if _, err := registry.Gather(); err != nil {
			t.Error(err)
		}
	}
	scan(0, "*.json")
	write(`[{"targets": ["a:1"]}, {"targets": ["b:1", "c:1"]}]`)
	scan(3, "")
	write(`[{"targets": ["a:1"]}`)
	scan(3, "rich.json: line 1 is not valid JSON")
	write(`[{"targets": ["a:1", "d:1"]}, {"target": []}]`)
	scan(4, "rich.json: group 2 has the unknown key")
	scan(4, "skipped=1")
	write(`[{"targets": ["a:1"]}]`)
	scan(1, "")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	scan(0, "*.json")
}

// With patterns for several file extensions, one match is enough.
func TestPatternsNeedNotAllMatch(t *testing.T) {
	dir := t.TempDir()
	f := func(want bool, patterns ...string) {
		t.Helper()
		conf, log := Files{Every: time.Minute}, &bytes.Buffer{}
		for _, p := range patterns {
			conf.Paths = append(conf.Paths, filepath.Join(dir, p))
		}
		d, err := conf.NewDiscoverer(sd.DiscovererOptions{
			Logger: slog.New(slog.NewTextHandler(log, nil)), Metrics: conf.NewDiscovererMetrics(prometheus.NewRegistry(), nil),
		})
		if err != nil {
			t.Fatal(err)
		}
		d.(*fileDiscoverer).scanFiles(t.Context(), make(chan []*targetgroup.Group, 1))
		if got := strings.Contains(log.String(), "no file matches"); got != want {
			t.Errorf("%s: a problem: %t; want %t", patterns, got, want)
		}
	}
	f(true, "*.json", "*.yml")
	if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte(`[{"targets": ["a:1"]}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	f(false, "*.json", "*.yml")
	f(true, "*.json", "b.yml")
	f(true, "*.yml")
}

func TestInvalidAndOversizedResponsesAreRejected(t *testing.T) {
	f := func(reason string, handler http.HandlerFunc) {
		t.Helper()
		srv := httptest.NewServer(handler)
		defer srv.Close()
		src := &httpSource{conf: Server{URL: srv.URL, Every: time.Second}, client: &http.Client{Timeout: time.Minute}}
		defer src.client.CloseIdleConnections()
		groups, err := src.refresh(t.Context())
		if (reason == "" && (err != nil || len(groups) != 1)) || (reason != "" && (err == nil || !strings.Contains(err.Error(), reason))) {
			t.Errorf("got %d groups, %v; want %q", len(groups), err, reason)
		}
	}
	json := func(w http.ResponseWriter) { w.Header().Set("Content-Type", `application/json; charset="UTF-8"`) }
	f("", func(w http.ResponseWriter, _ *http.Request) {
		json(w)
		_, _ = w.Write([]byte("\xef\xbb\xbf" + sampleList))
	})
	f("longer than the limit of 64 MiB", func(w http.ResponseWriter, _ *http.Request) {
		json(w)
		for part := bytes.Repeat([]byte("[   "), 1<<18); ; {
			if _, err := w.Write(part); err != nil {
				return
			}
		}
	})
	f(`content type "text/html"`, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "text/html") })
	f("404", http.NotFound)
}

// A request times out before the next one is due, and after a minute at most.
func TestRequestsHaveADeadline(t *testing.T) {
	f := func(every, want time.Duration) {
		t.Helper()
		if got := (&Server{Every: every}).requestTimeout(); got != want {
			t.Errorf("every %s: %s; want %s", every, got, want)
		}
	}
	f(10*time.Second, 10*time.Second)
	f(time.Hour, time.Minute)
}
