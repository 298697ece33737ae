package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFinalListEndsTheWaitAfterItsPropagation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lastBusy = 10 * time.Second
		start := time.Now()
		empty := func() []string { return []string{"empty"} }
		isFinal := func([]string) bool { return time.Since(start) > lastBusy }

		got := awaitPrimed(t.Context(), empty, isFinal)
		if !slices.Equal(got, empty()) || time.Since(start) != lastBusy+propagationTime {
			t.Errorf("returned %v after %s", got, time.Since(start))
		}
	})
}

// The wait of the test is shorter than primeTimeout.
func TestNodeIsReadyIfDiscoveryFindsNoTargets(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "targets.json")
	if err := os.WriteFile(file, []byte(`[{"targets": []}]`), 0o600); err != nil {
		t.Fatal(err)
	}

	c := startCollector(t, fmt.Sprintf(`
discovery.file "f" {
	files = [%q]
}

prometheus.scrape "f" {
	targets    = discovery.file.f.targets
	forward_to = []

	clustering {
		enabled = true
	}
}
`, file), asNode("a"))
	waitFor(t, primeTimeout*3/4, "it serves", c.isReady)
}

func TestNodeIsReadyIfTheListOfTargetsIsEmpty(t *testing.T) {
	t.Parallel()
	c := startCollector(t, `
prometheus.scrape "none" {
	targets    = []
	forward_to = []

	clustering {
		enabled = true
	}
}
`, asNode("a"))
	waitFor(t, primeTimeout*3/4, "it serves", c.isReady)
}
