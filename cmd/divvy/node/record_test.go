package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckpointRestoresEventsUnlessItIsDamaged(t *testing.T) {
	first := startCollector(t, "")
	first.writeConfig("logging { level = \"debug\" }")
	if err := first.reload(); err != nil {
		t.Fatal(err)
	}
	if err := first.writeRecord(); err != nil {
		t.Fatal(err)
	}
	saved, err := os.ReadFile(first.recordPath())
	if err != nil {
		t.Fatal(err)
	}

	f := func(data []byte, want, unwanted string) {
		t.Helper()
		storage := t.TempDir()
		if err := os.WriteFile(filepath.Join(storage, "history.json.gz"), data, 0o600); err != nil {
			t.Fatal(err)
		}

		c := startCollector(t, "", func(cfg *Config) { cfg.StoragePath = storage })
		if _, events := c.get("/api/v0/fleet/events"); !strings.Contains(events, want) || strings.Contains(events, unwanted) {
			t.Errorf("the events should have %q and not %q: %s", want, unwanted, events)
		}
	}

	const reloaded = "has reloaded its configuration"
	const lost = "has lost its copy of the history"
	f(saved, reloaded, lost)
	f(nil, lost, reloaded)
	f(saved[:len(saved)-1], lost, reloaded)

	saved[len(saved)/2] ^= 1
	f(saved, lost, reloaded)
}
