// Package lsp is a server for the Language Server Protocol, with the features of package assist.
//
// It handles one message at a time, in order, and the editor sends whole documents. Diagnostics are
// computed in a second goroutine from an immutable state, so that they do not delay completion.
// Positions count UTF-16 code units. Only protocol.go imports the library for the protocol.
package lsp

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/editors/assist"
)

// Config configures a server.
type Config struct {
	Language *assist.Language
	Version  string

	// Format returns a text in its canonical form, or an error if it does not parse.
	Format func(name string, text []byte) ([]byte, error)
}

// checkDelay is the time without a change after which diagnostics are computed.
const checkDelay = 100 * time.Millisecond

// A document identifies the state of an open file for the editor.
type document struct {
	uri     string // as the editor spells it
	version int32
}

// A snapshot is the immutable state after a message.
type snapshot struct {
	workspace assist.Workspace
	documents map[string]document // by the name of the file

	// diagnose computes the diagnostics at its first call.
	diagnose func() map[string][]assist.Diagnostic
}

func newSnapshot(w assist.Workspace, documents map[string]document) *snapshot {
	return &snapshot{workspace: w, documents: documents, diagnose: sync.OnceValue(w.Diagnose)}
}

func (s *snapshot) withFile(name, text string, d document) *snapshot {
	documents := maps.Clone(s.documents)
	documents[name] = d
	return newSnapshot(s.workspace.WithFile(name, text), documents)
}

func (s *snapshot) withoutFile(name string) *snapshot {
	documents := maps.Clone(s.documents)
	delete(documents, name)
	return newSnapshot(s.workspace.WithoutFile(name), documents)
}

// runChecks publishes the diagnostics of each snapshot after checked that stays the latest for
// checkDelay. When ctx is done, it publishes those that are still due.
func (s *server) runChecks(ctx context.Context, checked *snapshot) {
	var reported []string
	for {
		isStopping := ctx.Err() != nil
		latest, changed := s.state.Get()
		if isStopping {
			if latest != checked {
				s.publishAll(latest, reported)
			}
			return
		}

		var due <-chan time.Time
		if latest != checked {
			due = time.After(checkDelay)
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-due:
			checked = latest
			reported = s.publishAll(latest, reported)
		}
	}
}

// publishAll sends the diagnostics of all open files and of closed files that have some. It clears
// the other files in previous, which is the result of the last call.
func (s *server) publishAll(state *snapshot, previous []string) []string {
	var diagnostics map[string][]assist.Diagnostic
	err := recoverPanic(func() error {
		diagnostics = state.diagnose()
		return nil
	})
	if err != nil {
		s.showWarning(err.Error())
		return previous
	}

	// The positions are wrong after a change, and that change has its own check.
	if s.state.Load() != state {
		return previous
	}

	current := slices.AppendSeq(state.workspace.ListOpen(), maps.Keys(diagnostics))
	names := slices.Concat(current, previous)
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		s.publishDiagnostics(state, name, diagnostics[name])
	}
	return current
}

// recoverPanic returns the error of f, or one for its panic. An editor restarts a server only a few
// times, and would send it the same text again.
func recoverPanic(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("divvy has a bug; please report it: %v", r)
		}
	}()
	return f()
}
