package node

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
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

func TestHangingDiscoveryDoesNotStopOtherJobs(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds")
	}
	t.Parallel()

	// The kernel accepts connections, and nothing reads them.
	hanging, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { hanging.Close() })

	var isScraped atomic.Bool
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { isScraped.Store(true) }))
	t.Cleanup(target.Close)

	startCollector(t, fmt.Sprintf(`
discovery.http "hanging" {
	url = "http://%s/"
}

prometheus.scrape "found" {
	targets    = discovery.http.hanging.targets
	forward_to = []

	clustering {
		enabled = true
	}
}

prometheus.scrape "static" {
	targets         = [{"__address__" = %q}]
	scrape_interval = "1s"
	scrape_timeout  = "1s"
	forward_to      = []

	clustering {
		enabled = true
	}
}
`, hanging.Addr(), target.Listener.Addr()), asNode("a"))
	waitFor(t, primeTimeout/2, "the static target is scraped", isScraped.Load)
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

// All applications are scaled to zero, and then the nodes are replaced.
func TestNodeJoinsIfItsPeersHaveLostAllTargets(t *testing.T) {
	t.Parallel()
	const config = `
prometheus.scrape "pods" {
	targets    = [%s]
	forward_to = []

	clustering {
		enabled = true
	}
}
`
	first := startCollector(t, fmt.Sprintf(config, `{"__address__" = "127.0.0.1:1"}`), asNode("first"))
	waitFor(t, waitTimeout, "the first node serves", first.isReady)

	first.writeConfig(fmt.Sprintf(config, ""))
	if status, body := first.get("/-/reload"); status != http.StatusOK {
		t.Fatalf("status %d: %s", status, body)
	}

	second := startCollector(t, fmt.Sprintf(config, ""), asNode("second", first.Addr()))
	waitFor(t, primeTimeout*3/4, "the second node joins", second.cluster.node.IsReady)
}
