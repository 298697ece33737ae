package loki

import (
	"compress/gzip"
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// decodeJournalArguments decodes the body of a block, which may refer to vars.
func decodeJournalArguments(t *testing.T, body string, vars map[string]any) (journalArguments, error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	var a journalArguments
	err = vm.New(file).Evaluate(vm.NewScope(vars), &a)
	return a, err
}

// Journal entries are relabelled with typical rules from another component, and are counted in the
// metric that dashboards use.
func TestJournalEntriesAreRelabelled(t *testing.T) {
	dir := t.TempDir()
	compressed, err := os.Open("../../logs/journal/testdata/compact.journal.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer compressed.Close()
	decompressed, err := gzip.NewReader(compressed)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(decompressed)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "system.journal"), content, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	rule := func(source, target string) *args.Rule {
		r := &args.Rule{}
		r.SetToDefault()
		r.SourceLabels, r.TargetLabel = []string{source}, target
		return r
	}
	sink := &lokitest.NotifyingSink{Appended: make(chan struct{}, 1)}
	a, err := decodeJournalArguments(t, `
		path          = dir
		max_age       = "0s"
		matches       = "_SYSTEMD_UNIT=unit3.service"
		labels        = {component = "journal", job = "other"}
		relabel_rules = rules
		forward_to    = [out]`, map[string]any{
		"dir": dir, "out": Receiver{Sink: sink},
		"rules": args.RuleSet{rule("__journal__systemd_unit", "unit"), rule("__journal_priority_keyword", "level")},
	})
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	flow := live.NewFlow()
	running, err := SourceJournal().Build(component.Env{
		Flow: flow, ID: "loki.source.journal.a", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: registry,
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- running.Run(ctx) }()
	select {
	case <-sink.Appended:
	case <-time.After(time.Minute):
		t.Fatal("there are no lines")
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	lokitest.AwaitForwarded(t, flow, len(sink.Got))
	labels := `{component="journal", job="other", level="`
	if i := slices.IndexFunc(sink.Got, func(s string) bool {
		return !strings.HasPrefix(s, labels) || !strings.Contains(s, `", unit="unit3.service"} message `)
	}); len(sink.Got) < 5 || i >= 0 {
		t.Errorf("%d lines, of which this one is wrong: %.200q", len(sink.Got), sink.Got[max(i, 0):])
	}
	if h, _ := running.Health(); h.State != component.Healthy {
		t.Errorf("health is %v", h)
	}
	if err := testutil.GatherAndCompare(registry, strings.NewReader(`
# HELP loki_source_journal_target_lines_total Total number of successful journal lines read
# TYPE loki_source_journal_target_lines_total counter
loki_source_journal_target_lines_total `+string(rune('0'+len(sink.Got)/10))+string(rune('0'+len(sink.Got)%10))+"\n"),
		"loki_source_journal_target_lines_total"); err != nil {
		t.Error(err)
	}
}

func TestJournalArgumentsAreChecked(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		_, err := decodeJournalArguments(t, "forward_to = []\n"+body, nil)
		got := ""
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %q; want %q", body, got, want)
		}
	}
	f("", "")
	f(`matches = "_SYSTEMD_UNIT=a.service PRIORITY=3"`, "")
	f(`matches = "ssh.service"`, "write FIELD=value")
	f(`max_age = "-1s"`, "max_age must not be negative")
	f(`labels = {"a.b" = "c"}`, "a.b is not a valid label name")
	f("legacy_position {\n file = \"/a\"\n}", "name")
	if a, err := decodeJournalArguments(t, "forward_to = []", nil); err != nil || cmp.Diff(7*time.Hour, a.MaxAge) != "" {
		t.Errorf("got %v, %v", a.MaxAge, err)
	}
}

func TestJournalJobDefaultsToComponentID(t *testing.T) {
	f := func(configured map[string]string, want string) {
		t.Helper()
		a := journalArguments{Labels: configured}
		if got := a.buildLabels("loki.source.journal.a").String(); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(nil, `{job="loki.source.journal.a"}`)
	f(map[string]string{"a": "b"}, `{a="b", job="loki.source.journal.a"}`)
	f(map[string]string{"job": "host-journal"}, `{job="host-journal"}`)
}
