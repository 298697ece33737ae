package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
)

// A lineWaiter is a log in which a test waits for lines.
type lineWaiter struct{ lines chan string }

func (l lineWaiter) Write(p []byte) (int, error) {
	l.lines <- string(p)
	return len(p), nil
}

// awaitLine reads lines until one has part.
func (l lineWaiter) awaitLine(part string) string {
	for line := range l.lines {
		if strings.Contains(line, part) {
			return line
		}
	}
	return ""
}

// SIGHUP reloads; SIGTERM stops gracefully with exit code 0.
func TestSignalsReloadAndStop(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a.alloy")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	log := lineWaiter{make(chan string, 100)}
	code := make(chan int, 1)
	go func() {
		code <- execute([]string{"run", "--server.http.listen-addr=127.0.0.1:0", "--storage.path=" + dir, dir},
			console{variant: testVariant(), in: strings.NewReader(""), out: log, err: log})
	}()
	send := func(s syscall.Signal) {
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			t.Error(err)
		}
	}
	log.awaitLine("divvy is running")
	send(syscall.SIGHUP)
	log.awaitLine("configuration reloaded")
	if err := os.WriteFile(path, []byte("nonsense {"), 0o600); err != nil {
		t.Fatal(err)
	}
	send(syscall.SIGHUP)
	if line := log.awaitLine("not reloaded"); !strings.Contains(line, "a.alloy:") {
		t.Errorf("logged %s", line)
	}
	send(syscall.SIGTERM)
	log.awaitLine("divvy has stopped")
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
}

// A signallingLog sends a signal with the first line, which is written by the first
// load.
type signallingLog struct {
	lineWaiter
	send func()
}

func (l signallingLog) Write(p []byte) (int, error) {
	l.send()
	return l.lineWaiter.Write(p)
}

// A SIGHUP during the first load does not kill the process.
func TestEarlyHangupReloads(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.alloy"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	send := func(s syscall.Signal) {
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			t.Error(err)
		}
	}
	log := lineWaiter{make(chan string, 100)}
	signalling := signallingLog{log, sync.OnceFunc(func() { send(syscall.SIGHUP) })}
	code := make(chan int, 1)
	go func() {
		code <- execute([]string{"run", "--server.http.listen-addr=127.0.0.1:0", "--storage.path=" + dir, dir},
			console{variant: testVariant(), in: strings.NewReader(""), out: log, err: signalling})
	}()
	log.awaitLine("configuration reloaded")
	send(syscall.SIGTERM)
	log.awaitLine("divvy has stopped")
	if got := <-code; got != 0 {
		t.Errorf("exit code %d", got)
	}
}

// The version output has the details that a bug report needs.
func TestVersionDescribesBuild(t *testing.T) {
	var out bytes.Buffer
	if code := execute([]string{"--version"}, console{variant: testVariant(), out: &out, err: &out}); code != 0 {
		t.Errorf("exit code %d", code)
	}
	for _, part := range []string{"divvy, version v", "commit: ", "build date: ", runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH} {
		if !strings.Contains(out.String(), part) {
			t.Errorf("lacks %q:\n%s", part, &out)
		}
	}
}

func TestVariableIsTheDefaultOfItsFlag(t *testing.T) {
	f := func(value string, args []string, want bool, wantErr string) {
		t.Helper()
		t.Setenv("DIVVY_EXAMPLE", value)
		cmd := new(cobra.Command)
		got := cmd.Flags().Bool("example", false, "")
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}

		err := applyVariable(cmd, "example", "DIVVY_EXAMPLE")
		if *got != want || fmt.Sprint(err) != wantErr {
			t.Errorf("%q with %q: got %t and %v", value, args, *got, err)
		}
	}
	f("", nil, false, "<nil>")
	f("true", nil, true, "<nil>")
	f("true", []string{"--example=false"}, false, "<nil>")
	f("yes", nil, false, `$DIVVY_EXAMPLE is "yes"; use true or false`)
}
