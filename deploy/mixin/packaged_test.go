package mixin

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Helm reads no files outside a chart, so the chart has a copy. This test runs after the one that
// writes the dashboards, and reads them from the disk.
func TestChartHasTheCurrentFiles(t *testing.T) {
	const chart = "../helm/divvy/mixin"

	dashboards, err := fs.Glob(os.DirFS("."), "dashboards/*.json")
	if err != nil {
		t.Fatal(err)
	}

	for _, name := range append(dashboards, "alerts.yaml", "rules.yaml") {
		want, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}

		path := filepath.Join(chart, name)
		if *update {
			if err := os.WriteFile(path, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := os.ReadFile(path); !bytes.Equal(got, want) {
			t.Errorf("%s is stale: run make update", path)
		}
	}
}
