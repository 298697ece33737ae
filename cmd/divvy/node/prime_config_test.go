package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// Each configuration gets its components from a server, which fails after the start of the first node.
func TestANodeWaitsForConfigurationOnlyIfAPeerHasIt(t *testing.T) {
	f := func(name, config string, content http.Handler) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			var isDown atomic.Bool
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if isDown.Load() {
					w.WriteHeader(http.StatusServiceUnavailable)
					return
				}
				content.ServeHTTP(w, r)
			}))
			t.Cleanup(server.Close)
			config = fmt.Sprintf(config, server.URL)

			first := startCollector(t, config, asNode("first"))
			waitFor(t, waitTimeout, "the first node serves", first.isReady)

			isDown.Store(true)
			second := startCollector(t, config, asNode("second", first.Addr()))
			waitFor(t, waitTimeout, "the second node waits", func() bool {
				return strings.Contains(second.log.String(), "waiting to join the cluster")
			})
			if second.isReady() || second.cluster.node.IsReady() {
				t.Error("the second node is ready")
			}

			first.cancel()
			waitFor(t, waitTimeout, "the second node runs its other pipelines", second.cluster.node.IsReady)

			// The second node polls the server too rarely to notice that it is back.
			if name == "remotecfg" {
				isDown.Store(false)
				startCollector(t, config, asNode("third", second.Addr()))
				waitFor(t, waitTimeout, "the second node gives its share back", func() bool { return !second.isReady() })
			}
		})
	}

	module := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `declare "shop" { }`) })
	f("module", "import.http \"lib\" { url = %q }\nlib.shop \"main\" { }", module)

	_, remote := serveRemote(t, `prometheus.exporter.self "remote" { }`)
	f("remotecfg", "remotecfg { url = %q }", remote.Config.Handler)
}
