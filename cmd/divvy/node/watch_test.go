package node

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestWatcherLoadsOnlySettledFiles(t *testing.T) {
	// Each step is the content of a.alloy for a time; "-" is a missing file.
	type step struct {
		text  string
		lasts time.Duration
	}
	f := func(desc string, steps []step, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			read := func() configfile.Snapshot {
				end := begin
				for _, s := range steps {
					end = end.Add(s.lasts)
					switch {
					case time.Now().After(end):
					case s.text == "-":
						return configfile.Snapshot{Err: os.ErrNotExist}
					default:
						return configfile.Snapshot{Files: map[string][]byte{"a.alloy": []byte(s.text)}}
					}
				}
				return configfile.Snapshot{}
			}

			var got []string
			last := configfile.Snapshot{Files: map[string][]byte{"a.alloy": []byte("old")}}
			reload := func(s configfile.Snapshot) error {
				last = s
				result := string(s.Files["a.alloy"])
				if s.Validate() != nil {
					result = "error"
				}
				got = append(got, result)
				return nil
			}

			w := configWatcher{read: read, attempted: func() configfile.Snapshot { return last }, reload: reload}
			for time.Since(begin) < time.Minute {
				w.reloadIfChanged(t.Context())
				time.Sleep(100 * time.Millisecond)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: loaded %q; want %q", desc, got, want)
			}
		})
	}

	f("unchanged", []step{{"old", time.Hour}})
	f("changed", []step{{"new", time.Hour}}, "new")
	f("written in pieces", []step{{"n", time.Second / 2}, {"ne", time.Second}, {"new", time.Hour}}, "new")
	f("briefly empty", []step{{"", 8 * time.Second}, {"new", time.Hour}}, "new")
	f("briefly missing", []step{{"-", 8 * time.Second}, {"old", time.Hour}})
	f("empty", []step{{"\n", time.Hour}}, "error")
	f("missing, then restored", []step{{"-", 30 * time.Second}, {"old", time.Hour}}, "error", "old")
}

func TestWatchReloadsAChangeFromBeforeItsStart(t *testing.T) {
	c := startCollector(t, `logging { level = "info" }`)
	const changed = `logging { level = "debug" }`
	replacement := filepath.Join(c.dir, "replacement")
	if err := os.WriteFile(replacement, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(replacement, c.configPath()); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.watchConfig(ctx)
	}()
	defer func() { <-done }()
	defer cancel()

	for string(c.loader.loadedSources()[c.configPath()]) != changed {
		if ctx.Err() != nil {
			t.Fatal("the change was not loaded")
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func TestWatchReloadsAMergedFile(t *testing.T) {
	overlay := filepath.Join(t.TempDir(), "site.yaml")
	setLevel := func(level string) {
		t.Helper()
		if err := os.WriteFile(overlay, []byte("service::telemetry::logs::level: "+level), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setLevel("info")

	const base = `{receivers: {nop: }, exporters: {debug: },
  service: {telemetry: {metrics: {level: none}}, pipelines: {logs: {receivers: [nop], exporters: [debug]}}}}`
	c := startCollector(t, base, func(cfg *Config) {
		cfg.Files.Format = "otelcol"
		cfg.Stability = component.Experimental
		cfg.Files.Merged.Overlays = []string{overlay}
	})

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() { c.watchConfig(ctx) })

	setLevel("error")
	for !strings.Contains(string(c.loader.loadedSources()[c.configPath()]), `level = "error"`) {
		if !backoff.Sleep(ctx, 20*time.Millisecond) {
			t.Fatal("the change was not loaded")
		}
	}
}
