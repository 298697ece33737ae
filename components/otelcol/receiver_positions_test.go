package otelcol

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A lineSink implements test.sink, and keeps the accepted bodies, including repeated ones.
type lineSink struct {
	recorder
	rejections atomic.Int64 // of the next requests
}

func (s *lineSink) kind() kinds.Kind {
	return newLogSinkKind(func(bodies []string) error {
		if s.rejections.Add(-1) >= 0 {
			return errors.New("the disk is full")
		}
		for _, body := range bodies {
			s.add(body)
		}
		return nil
	})
}

// awaitOnce waits for the bodies in want, and checks that none has arrived twice.
func (s *lineSink) awaitOnce(t *testing.T, want ...string) {
	t.Helper()
	s.await(t, want...)

	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.names) != len(want) {
		t.Fatalf("got %d bodies; want %d", len(s.names), len(want))
	}
}

func appendLines(t *testing.T, name string, lines ...string) {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.WriteString(strings.Join(lines, "\n") + "\n")
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func formatFileLog(label, dir, more string) string {
	return fmt.Sprintf(`
		test.sink "x" { }
		otelcol.storage.file "x" { }
		otelcol.receiver.filelog %q {
			include       = ["%s/*.log"]
			poll_interval = "10ms"
			retry_on_failure { initial_interval = "1ms" }
			output { logs = [test.sink.x.input] }
			%s
		}`, label, dir, more)
}

// startReader is like startNode, and waits until the receivers have started.
func startReader(t *testing.T, dir, text string, sink *lineSink) *node {
	t.Helper()
	n := startNode(t, dir, text, sink.kind())
	waitFor(t, n.HasStarted, func() string { return "the receiver has not started" })
	return n
}

func TestFileLogSkipsOldLinesOnlyAtItsFirstStart(t *testing.T) {
	for _, hasOldFile := range []bool{false, true} {
		dir, logs := t.TempDir(), t.TempDir()
		config, sink := formatFileLog("x", logs, ""), &lineSink{}
		if hasOldFile {
			appendLines(t, logs+"/a.log", "old")
		}

		startReader(t, dir, config, sink).stop()
		appendLines(t, logs+"/a.log", "appended")
		appendLines(t, logs+"/b.log", "new file")

		sink.rejections.Store(3)
		startReader(t, dir, config, sink)
		sink.awaitOnce(t, "appended", "new file")
	}
}

func TestFileLogStoppedDuringABacklogRepeatsNothing(t *testing.T) {
	dir, logs := t.TempDir(), t.TempDir()
	var lines []string
	for i := range 5000 {
		lines = append(lines, fmt.Sprint("line ", i))
	}
	appendLines(t, logs+"/a.log", lines...)
	config, sink := formatFileLog("x", logs, `start_at = "beginning"`), &lineSink{}

	// The first batch is accepted just after the stop has begun.
	isReading := make(chan struct{})
	delayOnce := sync.OnceFunc(func() {
		close(isReading)
		<-time.After(50 * time.Millisecond)
	})
	n := startNode(t, dir, config, newLogSinkKind(func(bodies []string) error {
		delayOnce()
		for _, body := range bodies {
			sink.add(body)
		}
		return nil
	}))
	<-isReading
	n.stop()

	startReader(t, dir, config, sink)
	sink.awaitOnce(t, lines...)
}

func TestFileLogReadsRejectedLinesAfterARestart(t *testing.T) {
	t.Parallel() // the stop waits for the retries

	dir, logs := t.TempDir(), t.TempDir()
	config, sink := formatFileLog("x", logs, ""), &lineSink{}
	sink.rejections.Store(1 << 30)
	n := startReader(t, dir, config, sink)
	appendLines(t, logs+"/a.log", "rejected")
	n.awaitHealth("otelcol.receiver.filelog.x", kinds.Unhealthy, "the disk is full")
	n.stop()

	sink.rejections.Store(0)
	startReader(t, dir, config, sink)
	sink.awaitOnce(t, "rejected")
}

// rotateLog renames each of name, name.1 and so on to the next index.
func rotateLog(t *testing.T, name string) {
	for i := 8; i > 0; i-- {
		_ = os.Rename(fmt.Sprint(name, ".", i), fmt.Sprint(name, ".", i+1)) // most do not exist
	}
	if err := os.Rename(name, name+".1"); err != nil {
		t.Fatal(err)
	}
}

func TestFileLogReadsFilesThatAreRotatedDuringAStop(t *testing.T) {
	dir, logs := t.TempDir(), t.TempDir()
	name, excluded := logs+"/a,{b}.log", logs+"/secret.log"
	appendLines(t, name+".1", "rotated before the first start")
	appendLines(t, name, "first")

	config := formatFileLog("x", logs, fmt.Sprintf(`start_at = "beginning"
		exclude   = [%q]
		operators = [{type = "add", field = "body", value = "EXPR(attributes['log.file.name'] + ' ' + body)"}]`, excluded))
	sink := &lineSink{}
	want := []string{"a,{b}.log first"}

	for start := range 3 {
		n := startReader(t, dir, config, sink)
		sink.awaitOnce(t, want...)
		n.stop()
		sink.awaitOnce(t, want...)

		for rotation := range 2 {
			line := fmt.Sprint("line ", start, rotation)
			want = append(want, "a,{b}.log "+line)
			appendLines(t, name, line)
			rotateLog(t, name)

			appendLines(t, excluded, "secret "+line)
			rotateLog(t, excluded)
		}
	}
}

func TestFileLogReadsFilesThatAreRotatedWhileItWaits(t *testing.T) {
	logs, sink := t.TempDir(), &lineSink{}
	n := startReader(t, t.TempDir(), formatFileLog("x", logs, ""), sink)

	sink.rejections.Store(1 << 30)
	appendLines(t, logs+"/a.log", "rejected")
	n.awaitHealth("otelcol.receiver.filelog.x", kinds.Unhealthy, "the disk is full")
	for _, line := range []string{"one", "two", "three"} {
		rotateLog(t, logs+"/a.log")
		appendLines(t, logs+"/a.log", line)
	}

	sink.rejections.Store(0)
	sink.awaitOnce(t, "rejected", "one", "two", "three")
}

func TestOperatorsApplyTheOffsetInAZoneName(t *testing.T) {
	f := func(line, operator string) {
		t.Run("", func(t *testing.T) { // the name is a part of the pattern
			logs, b := t.TempDir(), newBackend(t)
			appendLines(t, logs+"/a.log", line)
			startNode(t, t.TempDir(), b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.filelog "x" {
				include       = ["%s/a.log"]
				start_at      = "beginning"
				poll_interval = "10ms"
				operators     = [%s]
				output { logs = OUT }
			}`, logs, operator)))
			b.awaitTexts(`"timeUnixNano":"3600000000000"`)
		})
	}

	f("1970-01-01 04:00 GMT+3", `{type = "time_parser", parse_from = "body", layout = "%Y-%m-%d %H:%M %Z"}`)
	f("1970-01-01 04:00 +0300 GMT+3", `{type = "time_parser", parse_from = "body", layout = "%Y-%m-%d %H:%M %z %Z"}`)
	f(`{"t": "1969-12-31 20:00 GMT-5"}`,
		`{type = "json_parser", timestamp = {parse_from = "attributes.t", layout_type = "gotime", layout = "2006-01-02 15:04 MST"}}`)
}

func TestFileLogSurvivesTheLossOfItsStorage(t *testing.T) {
	const storage = "storage = otelcol.storage.file.x.handler"
	dir, logs := t.TempDir(), t.TempDir()
	database := filepath.Join(dir, "otelcol.storage.file.x", "receiver_filelog_otelcol.receiver.filelog.x")

	sink := &lineSink{}
	var want []string
	f := func(change, more string, edit func(content []byte) []byte) {
		t.Helper()
		if edit != nil {
			content, err := os.ReadFile(database)
			if err != nil {
				t.Fatal(err)
			}
			writeTestFile(t, database, edit(content))
		}

		want = append(want, change)
		appendLines(t, logs+"/a.log", change)
		defer startReader(t, dir, formatFileLog("x", logs, more), sink).stop()
		sink.awaitOnce(t, want...)
	}

	pages := 2 * os.Getpagesize() // the headers
	f("first start", storage+"\n"+`start_at = "beginning"`, nil)
	f("no headers", storage, func(b []byte) []byte { return make([]byte, len(b)) })
	f("no pages", storage, func(b []byte) []byte { clear(b[pages:]); return b })
	f("truncated", storage, func(b []byte) []byte { return b[:pages] })
	f("garbled offsets", storage, func(b []byte) []byte {
		return bytes.ReplaceAll(b, []byte("knownFiles\n"), []byte("knownFiles\xff"))
	})
	f("argument removed", "", nil)
	f("argument restored", storage, nil)
}

func TestJournaldSkipsOldEntriesOnlyAtItsFirstStart(t *testing.T) {
	testenv.RequireLinux(t, "journalctl")
	t.Parallel() // the library waits a second at each start

	dir, journal := t.TempDir(), filepath.Join(t.TempDir(), "journal")
	script := `#!/bin/sh
		case "$*" in *--no-tail*) exec tail -n +1 -f "$0.json";; esac
		exec tail -n 0 -f "$0.json"`
	if err := os.WriteFile(journal, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	addEntry := func(message string) {
		appendLines(t, journal+".json", fmt.Sprintf(`{"MESSAGE": %q, "__CURSOR": %[1]q, "__REALTIME_TIMESTAMP": "%d"}`,
			message, time.Now().UnixMicro()))
	}

	sink := &lineSink{}
	config := fmt.Sprintf(`
		test.sink "x" { }
		otelcol.receiver.journald "x" {
			journalctl_path = %q
			operators       = [{type = "move", from = "body.MESSAGE", to = "body"}]
			retry_on_failure { initial_interval = "1ms" }
			output { logs = [test.sink.x.input] }
		}`, journal)

	addEntry("old")
	startReader(t, dir, config, sink).stop()
	addEntry("during the restart")

	sink.rejections.Store(3)
	startReader(t, dir, config, sink)
	sink.awaitOnce(t, "during the restart")
}

// A podHistory is an API server on which the pod "pN" is created at the version N.
type podHistory struct {
	latest            *cell.Cell[int]
	oldest            atomic.Int64 // a watch cannot start before this version
	failures, watches atomic.Int64 // failures is the number of the next requests for pods that fail
}

func formatPod(version int) string {
	return fmt.Sprintf(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p%d", "resourceVersion": "%[1]d"}}`, version)
}

func (h *podHistory) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	version, _ := strconv.Atoi(r.FormValue("resourceVersion"))

	switch {
	case r.URL.Path != "/api/v1/pods":
		io.WriteString(w, apiResponses[r.URL.Path])
	case h.failures.Add(-1) >= 0:
		w.WriteHeader(http.StatusForbidden)
	case r.FormValue("watch") == "":
		var pods []string
		for i := range h.latest.Load() {
			pods = append(pods, formatPod(i+1))
		}
		fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "PodList", "metadata": {"resourceVersion": "%d"}, "items": [%s]}`,
			len(pods), strings.Join(pods, ","))
	case version < int(h.oldest.Load()):
		io.WriteString(w, `{"type": "ERROR", "object": {"apiVersion": "v1", "kind": "Status", "code": 410, "reason": "Expired"}}`)
	default:
		h.watches.Add(1)
		for r.Context().Err() == nil {
			latest, changed := h.latest.Get()
			for ; version < latest; version++ {
				fmt.Fprintf(w, `{"type": "ADDED", "object": %s}`, formatPod(version+1))
			}
			w.(http.Flusher).Flush()

			select {
			case <-changed:
			case <-r.Context().Done():
			}
		}
	}
}

const podWatcher = `
	test.sink "x" { }
	otelcol.receiver.k8sobjects "x" {
		auth_type = "kubeConfig"
		object {
			name = "pods"
			mode = "watch"
		}
		clustering { enabled = true }
		output { logs = [test.sink.x.input] }
	}`

// awaitPods waits until the pods from p2 to the latest have arrived, each once.
func (h *podHistory) awaitPods(t *testing.T, sink *lineSink) {
	t.Helper()
	var want []string
	for version := 2; version <= h.latest.Load(); version++ {
		want = append(want, fmt.Sprintf(`{"object":%s,"type":"ADDED"}`, strings.ReplaceAll(formatPod(version), " ", "")))
	}
	sink.awaitOnce(t, want...)
}

func (h *podHistory) awaitWatches(t *testing.T, want int64) {
	t.Helper()
	waitFor(t, func() bool { return h.watches.Load() == want }, func() string { return "there is no new watch" })
}

func TestObjectWatchResumes(t *testing.T) {
	history := &podHistory{latest: cell.New(1)}
	serveAPI(t, history)
	dir := t.TempDir()
	config, sink := strings.Replace(podWatcher, "true", "false", 1), &lineSink{}

	history.failures.Store(1)
	n := startReader(t, dir, config, sink)
	history.awaitWatches(t, 1)
	n.stop()

	history.latest.Set(3)
	sink.rejections.Store(1)
	n = startReader(t, dir, config, sink)
	history.awaitPods(t, sink)
	n.stop()

	history.latest.Set(5)
	history.oldest.Store(5)
	startReader(t, dir, config, sink)
	history.awaitPods(t, sink)
}

func TestObjectWatchResumesFromThePreviousOwner(t *testing.T) {
	history := &podHistory{latest: cell.New(1)}
	serveAPI(t, history)
	sink := &lineSink{}

	viewOfA, viewOfB := cell.New(owner.Alone("a")), cell.New(owner.Alone("a"))
	b := startNodeWithEnv(t, kinds.Env{Dir: t.TempDir(), Self: "b", View: viewOfB}, podWatcher, sink.kind())

	isStopped := cell.New(false)
	startPipeline(t, pipeline.Config{
		Env:         kinds.Env{Dir: t.TempDir(), Self: "a", View: viewOfA, Reaches: func(string) bool { return true }},
		Kinds:       []kinds.Kind{sink.kind()},
		SendMessage: func(_, id string, message []byte) { b.ReceiveMessage(id, "a", message); isStopped.Set(true) },
	}, podWatcher)
	history.awaitWatches(t, 1)

	viewOfA.Set(owner.Alone("b"))
	waitFor(t, isStopped.Load, func() string { return "the first owner has sent nothing" })
	history.latest.Set(2)
	viewOfB.Set(owner.Alone("b"))
	history.awaitPods(t, sink)
}
