package otelcol

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func writeTestFile(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)); err != nil {
		t.Fatal(err)
	}
}

func requireJournalctl(t *testing.T) {
	testenv.RequireIntegration(t, "journalctl")
	if _, err := exec.LookPath("journalctl"); err != nil {
		t.Skip("there is no journalctl")
	}
}

// unpackJournal returns a file that systemd has written. Its first entries of the priority info or
// higher that have a message are numbered 1, 2, 3 and 7.
func unpackJournal(t *testing.T) string {
	file, err := os.Open("../../logs/journal/testdata/regular.journal.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	r, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}

	name := filepath.Join(t.TempDir(), "system.journal")
	writeTestFile(t, name, content)
	return name
}

// newLogSinkKind returns the component type test.sink, which passes the bodies of each request to accept.
func newLogSinkKind(accept func(bodies []string) error) kinds.Kind {
	return kinds.Of[struct{}, consumerExports]("test.sink", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		gate := otel.NewGate(env.ID)
		gate.Open(otel.Input{Logs: func(_ context.Context, d plog.Logs) error {
			var bodies []string
			for _, r := range d.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().All() {
				bodies = append(bodies, r.Body().AsString())
			}
			return accept(bodies)
		}})
		env.Export(consumerExports{Consumer{gate}})
		return idleComponent{}, nil
	})
}

func TestJournaldResumesAfterTheLastForwardedEntry(t *testing.T) {
	requireJournalctl(t)
	t.Parallel() // the library waits a second at each start

	dir := t.TempDir()
	config := fmt.Sprintf(`
		otelcol.storage.file "x" { }
		test.sink "x" { }
		otelcol.receiver.journald "x" {
			files     = [%q]
			start_at  = "beginning"
			all       = false // a message of 220 kB could end the first batch early
			storage   = otelcol.storage.file.x.handler
			operators = [{type = "filter", expr = "body.MESSAGE == nil"}, {type = "move", from = "body.MESSAGE", to = "body"}]
			output { logs = [test.sink.x.input] }
		}`, unpackJournal(t))

	// read runs a node whose sink returns err, until that has received count entries.
	read := func(grep string, count int, err error) (names []string, requests int) {
		var entries, batches recorder
		text := strings.Replace(config, "start_at", fmt.Sprintf("grep = %q\nstart_at", grep), 1)
		n := startNode(t, dir, text, newLogSinkKind(func(bodies []string) error {
			batches.add("")
			for _, body := range bodies {
				name, _, _ := strings.Cut(body, " <")
				entries.add(name)
			}
			return err
		}))
		defer n.stop()

		waitFor(t, func() bool { return len(entries.list()) >= count }, func() string { return fmt.Sprint("got ", entries.list()) })
		if err == nil {
			n.awaitSent("otelcol.receiver.journald.x", 2)
		}
		return entries.list(), len(batches.list())
	}

	first, _ := read("^message [12] ", 2, nil)
	if rejected, requests := read("", 20, errors.New("the disk is full")); requests > len(rejected)/4 {
		t.Errorf("%d entries took %d requests", len(rejected), requests)
	}
	second, _ := read(`^message [1-7] `, 2, nil)

	got := append(first, second...)
	if want := []string{"message 1", "message 2", "message 3", "message 7"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestJournaldIsUnhealthyIfJournalctlFails(t *testing.T) {
	requireJournalctl(t)
	t.Parallel()

	b := newBackend(t)
	missing := filepath.Join(t.TempDir(), "missing")
	n := startNode(t, t.TempDir(), b.buildConfig("", "", fmt.Sprintf(`
		otelcol.receiver.journald "program" { journalctl_path = %[1]q; output { logs = OUT } }
		otelcol.receiver.journald "directory" { directory = %[1]q; output { logs = OUT } }`, missing)))

	waitFor(t, n.HasStarted, func() string { return "the receivers have not started" })
	n.awaitHealth("otelcol.receiver.journald.program", kinds.Unhealthy, "start journalctl")
	n.awaitHealth("otelcol.receiver.journald.directory", kinds.Unhealthy, "No such file or directory")
}
