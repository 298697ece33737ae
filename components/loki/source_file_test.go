package loki

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/tail"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A lineRecorder records lines with their labels.
type lineRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (r *lineRecorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range list {
		r.lines = append(r.lines, e.Stream.Labels.String()+" "+string(e.Line))
	}
	return nil
}

func (r *lineRecorder) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.lines, "\n")
}

// startSourceFile runs a loki.source.file with these arguments until the test ends. They
// may refer to recorder.
func startSourceFile(t *testing.T, body string) (*lineRecorder, component.Running) {
	t.Helper()
	recorder, kind := &lineRecorder{}, SourceFile(&tail.PositionGroup{})
	args := decodeSourceFile(t, body, recorder)
	running, err := kind.Build(component.Env{
		ID: "loki.source.file.test", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: prometheus.NewRegistry(), Drain: time.Second,
	}, args)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- running.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return recorder, running
}

func decodeSourceFile(t *testing.T, body string, recorder logs.Sink) any {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	v := reflect.New(SourceFile(nil).Arguments())
	if err := vm.New(file).Evaluate(vm.NewScope(map[string]any{"recorder": Receiver{Sink: recorder}}), v.Interface()); err != nil {
		t.Fatal(err)
	}
	return v.Elem().Interface()
}

// awaitLines polls ok every millisecond until it returns true.
func awaitLines(t *testing.T, r *lineRecorder, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(20 * time.Second); !ok(); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("timed out; lines:\n%s", r.text())
		}
	}
}

func TestSourceFileReadsMatchingFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a.log", "one\n")
	body := `
		targets    = [{__path__ = "` + dir + `/*.log", __path_exclude__ = "` + dir + `/no*", job = "test"}]
		forward_to = [recorder]
		file_match {
			enabled     = true
			sync_period = "1h"
		}`
	r, running := startSourceFile(t, body)
	line := func(name, text string) string {
		return fmt.Sprintf(`{filename="%s/%s", job="test"} %s`, dir, name, text)
	}
	awaitLines(t, r, func() bool { return r.text() == line("a.log", "one") })
	write("not.log", "no\n")
	write("b.log", "two\n")
	awaitLines(t, r, func() bool { return strings.HasSuffix(r.text(), line("b.log", "two")) })
	if err := running.Update(decodeSourceFile(t, strings.Replace(body, `"test"`, `"other"`, 1), r)); err != nil {
		t.Fatal(err)
	}
	awaitLines(t, r, func() bool {
		return len(running.DebugInfo().(fileDebug).Targets) == 2 && strings.Contains(running.DebugInfo().(fileDebug).Targets[0].Labels, "other")
	})
	write("c.log", "three\n")
	awaitLines(t, r, func() bool { return strings.Contains(r.text(), `job="other"} three`) })
	if n := strings.Count(r.text(), "\n"); n != 2 {
		t.Errorf("%d lines; want 3:\n%s", n+1, r.text())
	}
}

// The health lists unreadable files with the reason. A compressed file does not count as unreadable
// if decompression is off.
func TestSourceFileReportsUnreadableFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "old.gz"), []byte("\x1f\x8b\x08\x00 and so on"), 0o600); err != nil {
		t.Fatal(err)
	}
	r, running := startSourceFile(t, `
		targets    = [{__path__ = "`+dir+`"}, {__path__ = "`+dir+`/old.gz"}]
		forward_to = [recorder]`)
	awaitLines(t, r, func() bool {
		h, _ := running.Health()
		return h.State == component.Unhealthy && strings.Contains(h.Message, "cannot read 1 of 2 files: "+dir+": it is a directory")
	})
}

// A target with path instead of __path__ is reported on the component's page.
func TestTargetWithoutAPathShowsInHealth(t *testing.T) {
	_, running := startSourceFile(t, `
		targets    = [{path = "/var/log/x.log"}]
		forward_to = [recorder]`)
	if h, _ := running.Health(); h.State != component.Unhealthy || !strings.Contains(h.Message, `write __path__ = "/var/log/x.log"`) {
		t.Errorf("%v", h)
	}
}
