package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/divvy-collector/divvy/try/rules"
)

// Templates and OTTL can use any amount of time and memory, and the page Try rules accepts them from
// every visitor. So they run in a child process with limits and without the node's environment.
const (
	SnippetCommand = "try-snippet"
	snippetCPUTime = 5 * time.Second
	snippetTimeout = 30 * time.Second // under a low CPU limit, even the start takes seconds
	snippetMemory  = 128 << 20        // in addition to that of the idle process; only on Linux
	SnippetOutput  = 256 << 10
)

// A snippetRunner runs one snippet at a time. It remembers the last results, since open pages
// repeat their requests.
type snippetRunner struct {
	mu      sync.Mutex
	results map[rules.Snippet]snippetResult
}

type snippetResult struct {
	text string
	err  error
}

func (s *snippetRunner) run(ctx context.Context, r rules.Snippet) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if result, ok := s.results[r]; ok {
		return result.text, result.err
	}

	text, err := startSnippet(ctx, r)
	if s.results == nil || len(s.results) >= 8 {
		s.results = map[rules.Snippet]snippetResult{}
	}
	if ctx.Err() == nil {
		s.results[r] = snippetResult{text, err}
	}
	return text, err
}

func startSnippet(ctx context.Context, r rules.Snippet) (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(ctx, snippetTimeout)
	defer cancel()

	request, _ := json.Marshal(r)
	cmd := exec.CommandContext(ctx, program, SnippetCommand)
	cmd.Env = []string{"GOMAXPROCS=1", "GOTRACEBACK=none"}
	cmd.Stdin = bytes.NewReader(request)

	out, err := cmd.Output()
	switch exit, hasExited := errors.AsType[*exec.ExitError](err); {
	case !hasExited:
		return string(out), err
	case ctx.Err() != nil:
		return "", fmt.Errorf("they need more than %s on this node; use divvy try on the command line", snippetTimeout)
	case exit.ExitCode() == 1:
		return "", errors.New(strings.TrimSpace(strings.TrimPrefix(string(exit.Stderr), "Error: ")))
	}
	return "", fmt.Errorf("they need more than %s of CPU time or %d MiB; use divvy try on the command line",
		snippetCPUTime, snippetMemory>>20)
}

// LimitOwnResources sets limits that hold even if the parent is killed.
func LimitOwnResources() error {
	seconds := uint64(snippetCPUTime / time.Second)
	if err := syscall.Setrlimit(syscall.RLIMIT_CPU, &syscall.Rlimit{Cur: seconds, Max: seconds}); err != nil {
		return err
	}

	self, err := procfs.Self()
	if err != nil {
		return nil // not Linux
	}
	status, err := self.NewStatus()
	if err != nil {
		return err
	}

	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	limit := status.VmData + snippetMemory
	return syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: limit, Max: limit})
}
