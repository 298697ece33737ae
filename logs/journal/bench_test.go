package journal

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
)

type discardSink struct{}

func (discardSink) Append(context.Context, []logs.Entry) error { return nil }

// BenchmarkEntry reads typical server entries with 20 fields, from the file to the sink. An
// operation is one entry.
func BenchmarkEntry(b *testing.B) {
	dir := b.TempDir()
	const entries = 50_000
	writeJournal(b, filepath.Join(dir, "a.journal"), exportTypicalEntries(entries))
	rules := []*relabel.Config{
		newRule(b, relabel.Replace, "__journal__systemd_unit", "(.*)", "unit", "$1"),
		newRule(b, relabel.Replace, "__journal_priority_keyword", "(.*)", "level", "$1"),
	}
	for name, asJSON := range map[string]bool{"message": false, "json": true} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for n := 0; n < b.N; {
				cfg := Config{Path: dir, Dir: b.TempDir(), Labels: labelsOf("job", "j"), Rules: rules, JSON: asJSON, Next: []logs.Sink{discardSink{}}}
				r := newReadSession(New(cfg), cfg, nil)
				for n < b.N && r.merger.refresh(time.Now()) {
					for n < b.N && r.readBatch() {
						if err := r.forwarder.Forward(b.Context(), r.list); err != nil {
							b.Fatal(err)
						}
						n += len(r.list)
						r.commitBatch(r.list, r.merger.position())
						if err := r.savePosition(); err != nil {
							b.Fatal(err)
						}
					}
				}
				r.merger.close()
				r.positions.close()
			}
		})
	}
}

// BenchmarkIdle measures a poll without new entries, which happens twice a second.
func BenchmarkIdle(b *testing.B) {
	dir := b.TempDir()
	for _, name := range []string{"system", "user-1000", "user-1001"} {
		if err := os.WriteFile(filepath.Join(dir, name+".journal"), loadSample(b, "compact.journal"), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	r := newReadSession(New(Config{Dir: b.TempDir()}), Config{Path: dir}, nil)
	defer r.merger.close()
	for r.merger.refresh(time.Now()) {
		for r.readBatch() {
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		r.merger.refresh(time.Now())
		r.updateStatus(r.findProblem(r.savePosition()), r.merger.countOpenFiles())
	}
}
