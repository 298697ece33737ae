package trial

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/extra"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/compare"
)

func TestOnlyDeclaredReadersAreBuilt(t *testing.T) {
	hasEffects := regexp.MustCompile(`(source|receiver|otelcol.exporter)\.(kafka|azure|gcplog|cloudflare|otlp)|exporter.file|` +
		`\.(rules|alerts|auth|storage)\.|statsd|vault|ebpf|write$`)

	for _, k := range components.All() {
		isDeclared := k.Traits.Has(component.OnlyReads) || k.Traits.Has(component.RunsOffline)
		mustNotRun := k.OpensPorts || hasEffects.MatchString(k.Name)
		if isDeclared && mustNotRun {
			t.Errorf("%s declares that it only reads", k.Name)
		}

		isWriter := k.Name == "loki.write" || k.Name == "prometheus.remote_write"
		if isRecorded(k) != isWriter {
			t.Errorf("%s: recorded is %t", k.Name, isRecorded(k))
		}

		// These panic if they name an argument that the type lacks.
		arguments := reflect.Zero(k.Arguments()).Interface()
		findObstacle(k, arguments)
		new(trial).adjustArguments(k, arguments)
		if isDeclared || isWriter {
			continue
		}

		running, err := new(trial).substituteKind(k).Build(component.Env{Export: func(any) {}}, arguments)
		if _, ok := running.As[*standIn](); !ok {
			t.Errorf("%s is not replaced by a stand-in: %v", k.Name, err)
		}
	}
}

func TestReadersKeepNoArgumentThatWritesFiles(t *testing.T) {
	writes := regexp.MustCompile(`log_file|^legacy_position|^storage$|^delete_|fs_lock`)
	for _, k := range components.All() {
		for field := range k.Arguments().Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("alloy"), ",")
			_, isOverridden := overrides[k.Name][name]
			if k.Traits.Has(component.OnlyReads) && writes.MatchString(name) && !isOverridden {
				t.Errorf("%s keeps %s", k.Name, name)
			}
		}
	}
}

type timeSink struct{ times []int64 }

func (s *timeSink) Append(_ context.Context, list []logs.Entry) error {
	for _, e := range list {
		s.times = append(s.times, e.Time)
	}
	return nil
}

func TestOldLinesOfContainersAreDropped(t *testing.T) {
	k := extra.SourceDocker()
	sink := new(timeSink)
	block := reflect.New(k.Arguments())
	setFields(block.Interface(), map[string]any{"forward_to": []loki.Receiver{{Sink: sink}}})

	tr := &trial{start: time.Unix(0, 2), output: newOutput()}
	arguments := tr.adjustArguments(k, block.Elem().Interface())
	lines := []logs.Entry{{Time: 1}, {Time: 2, Stream: new(logs.Stream)}}
	err := getField[[]loki.Receiver](arguments, "forward_to")[0].Sink.Append(t.Context(), lines)
	if err != nil || !slices.Equal(sink.times, []int64{2}) {
		t.Errorf("got the times %v, %v", sink.times, err)
	}
}

func TestChoiceOfEndpoints(t *testing.T) {
	// An endpoint is NAME@HOST, and a name of two letters ends with its account.
	f := func(endpoints, flag, want string) {
		t.Helper()
		var all []endpoint
		for text := range strings.FieldsSeq(endpoints) {
			name, host, _ := strings.Cut(text, "@")
			all = append(all, endpoint{name: name, url: url.URL{Host: host}, account: name[1:]})
		}

		isChosen, _, err := chooseEndpoints(all, &url.URL{Host: "query"}, strings.Fields(flag))
		got := ""
		for _, e := range all {
			if err == nil && isChosen(e) {
				got += e.name
			}
		}
		if got != want {
			t.Errorf("%s: got %q, %v; want %q", endpoints, got, err, want)
		}
	}
	f("a@other b@query c@query", "", "bc")
	f("a@other", "", "a")
	f("a@other b@third", "", "")
	f("a1@query b2@query", "", "")
	f("a@other b@query", "a", "a")
}

// A recording is the set of the items of a trial, as text.
type recording struct{ sync.Map }

func (r *recording) await(t *testing.T, items ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()

	for _, item := range items {
		for !slices.Contains(r.list(), item) {
			if !backoff.Sleep(ctx, pollInterval) {
				t.Fatalf("%s is not in\n%s", item, strings.Join(r.list(), "\n"))
			}
		}
	}
}

func (r *recording) list() (items []string) {
	for item := range r.Range {
		items = append(items, item.(string))
	}
	return items
}

func startRecordedTrial(t *testing.T, source []byte) (*trial, *recording) {
	got := new(recording)
	out := newOutput()
	out.addSample = func(s compare.Sample) { got.Store(fmt.Sprintf("%s %s %v", s.Tenant, s.Labels, s.Value), true) }
	out.addLine = func(l compare.Line) {
		got.Store(fmt.Sprintf("%s %s %s %s", l.Tenant, l.Labels, l.Metadata, l.Text), true)
	}

	tr, err := startTrial(Config{
		Pipeline: pipeline.Config{Kinds: components.All(), Env: component.Env{Self: "a", MemoryAddr: "divvy.internal:12345"}},
		Sources:  map[string][]byte{"config.alloy": source},
	}, out)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tr.stop)

	tr.awaitValues(t.Context())
	isChosen := func(e endpoint) bool { return e.name != "other" }
	out.startRecording(map[string]endpointFilter{live.Metrics: isChosen, live.Logs: isChosen})
	return tr, got
}

func TestTrialRecordsOutputWithoutSideEffects(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the trial has sent %s %s", r.Method, r.URL)
	}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("SERVER", server.URL)
	writeLog := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	source, err := os.ReadFile("testdata/effects.alloy")
	if err != nil {
		t.Fatal(err)
	}
	writeLog("old.log", "old\n")
	tr, got := startRecordedTrial(t, source)

	want := []string{
		`one {__name__="kept", cluster="prod"} 1`,
		`two {__name__="kept", cluster="prod"} 1`,
		`own {__name__="routed", cluster="prod"} 2`,
	}
	got.await(t, want...)
	writeLog("new.log", "level=info\ntenant=own\n")
	want = append(want, `three {cluster="prod"} {level="info"} level=info`, `own {cluster="prod"} {} tenant=own`)
	got.await(t, want...)

	var leftOut []string
	for _, o := range tr.listOmissions() {
		leftOut = append(leftOut, o.Component)
	}
	const wantLeftOut = "loki.write.a otelcol.exporter.otlphttp.a otelcol.storage.file.a remote.http.post " +
		"remote.http.secret remote.vault.a sources.a/loki.source.api.a"
	if strings.Join(leftOut, " ") != wantLeftOut {
		t.Errorf("left out: %v", leftOut)
	}
	if notes := tr.listFaults(); len(notes) != 1 || !strings.HasPrefix(notes[0], "loki.source.file.broken") {
		t.Errorf("notes: %q", notes)
	}
	if idle := fmt.Sprint(tr.listIdleSources()); !strings.Contains(idle, "file.broken it has found no log") || strings.Contains(idle, ".a ") {
		t.Errorf("idle sources: %s", idle)
	}
	if targets, _ := tr.listTargets(Config{}); len(targets) != 1 || targets[0].Interval != 500*time.Millisecond {
		t.Errorf("targets: %v", targets)
	}

	tr.stop()
	if len(got.list()) != len(want) {
		t.Errorf("recorded %q", got.list())
	}
	if files, _ := os.ReadDir(dir); fmt.Sprint(files) != "[- new.log - old.log]" {
		t.Errorf("files after the trial: %v", files)
	}
}
