package node

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"connectrpc.com/connect"
	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"

	"github.com/divvy-collector/divvy/base/vfs/vfstest"
)

// A remoteServer serves the same configuration to every collector.
type remoteServer struct {
	collectorv1connect.UnimplementedCollectorServiceHandler
	text string
}

func (s remoteServer) RegisterCollector(context.Context, *connect.Request[collectorv1.RegisterCollectorRequest]) (*connect.Response[collectorv1.RegisterCollectorResponse], error) {
	return connect.NewResponse(&collectorv1.RegisterCollectorResponse{}), nil
}

func (s remoteServer) GetConfig(context.Context, *connect.Request[collectorv1.GetConfigRequest]) (*connect.Response[collectorv1.GetConfigResponse], error) {
	return connect.NewResponse(&collectorv1.GetConfigResponse{Content: s.text, Hash: "1"}), nil
}

// serveRemote returns a remotecfg block for a server that sends text.
func serveRemote(t *testing.T, text string) (block string, server *httptest.Server) {
	_, handler := collectorv1connect.NewCollectorServiceHandler(remoteServer{text: text})
	server = httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return "remotecfg {\n  url = \"" + server.URL + "\"\n}\n", server
}

// awaitComponents waits until the list of components contains each name. A name with the prefix "!"
// must be absent.
func (c *testCollector) awaitComponents(names ...string) {
	c.t.Helper()
	c.waitUntil(func() bool {
		_, page := c.get("/api/v0/web/components")
		return !slices.ContainsFunc(names, func(name string) bool {
			name, not := strings.CutPrefix(name, "!")
			return strings.Contains(page, name) == not
		})
	}, "it runs %q", names)
}

// waitUntil waits until ok returns true.
func (c *testCollector) waitUntil(ok func() bool, description string, args ...any) {
	c.t.Helper()
	ticker, timeout := time.NewTicker(10*time.Millisecond), time.After(20*time.Second)
	defer ticker.Stop()
	for !ok() {
		select {
		case <-ticker.C:
		case <-timeout:
			c.t.Fatalf("timed out waiting until "+description+":\n%s", append(args, c.log)...)
		}
	}
}

// The remote configuration survives local reloads and a restart while the server is down. It stops
// when the block is removed.
func TestRemoteConfigRunsAlongsideLocal(t *testing.T) {
	const own, other = "prometheus.exporter.self \"own\" { }\n", "prometheus.exporter.self \"other\" { }\n"
	block, server := serveRemote(t, "prometheus.exporter.self \"own\" { }\nprometheus.exporter.self \"remote\" { }")
	c := startCollector(t, block+own)
	c.awaitComponents("loaded_by.remotecfg", "prometheus.exporter.self.own")
	if status, _ := c.get("/api/v0/component/loaded_by.remotecfg/prometheus.exporter.self.remote/metrics"); status != 200 {
		t.Errorf("the remote exporter answers %d", status)
	}
	c.writeConfig(block + other)
	if status, body := c.get("/-/reload"); status != 200 {
		t.Errorf("status %d: %s", status, body)
	}
	c.awaitComponents("loaded_by.remotecfg", "prometheus.exporter.self.other")
	c.waitUntil(func() bool {
		kept, err := filepath.Glob(c.dir + "/data/remotecfg/*.json")
		return err == nil && len(kept) == 1
	}, "the text is kept")
	server.Close()
	again := startCollector(t, block+own, func(cfg *Config) {
		cfg.StoragePath = c.dir + "/data2"
		vfstest.CopyLiveDir(t, cfg.StoragePath, c.dir+"/data")
	})
	again.awaitComponents("loaded_by.remotecfg")
	again.writeConfig(own)
	if status, body := again.get("/-/reload"); status != 200 {
		t.Errorf("status %d: %s", status, body)
	}
	again.awaitComponents("!loaded_by.remotecfg", "prometheus.exporter.self.own")
}

// A remote configuration that is invalid, or would close its enclosing module, has no effect.
func TestInvalidRemoteConfigIsRejected(t *testing.T) {
	for _, text := range []string{"}\nprometheus.exporter.self \"x\" { }\ndeclare \"y\" {", "logging { }", "nonsense \"a\" { }"} {
		block, _ := serveRemote(t, text)
		c := startCollector(t, block+"prometheus.exporter.self \"own\" { }\n")
		c.waitUntil(func() bool {
			return strings.Contains(c.log.String(), "the configuration from the remotecfg server is invalid")
		}, "%q is rejected", text)
		c.awaitComponents("prometheus.exporter.self.own", "!loaded_by")
	}
}

func TestRemoteComponentsHaveTheJobAndThePositionsOfAlloy(t *testing.T) {
	storage := t.TempDir()
	path := filepath.Join(storage, "app.log")
	positions := fmt.Appendf(nil, "positions:\n  %s: \"9\"\n", path)
	files := fstest.MapFS{
		"app.log": {Data: []byte("old-line\nnew-line\n")},
		"remotecfg/loki.source.file.app/positions.yml": {Data: positions},
	}
	if err := os.CopyFS(storage, files); err != nil {
		t.Fatal(err)
	}

	block, _ := serveRemote(t, fmt.Sprintf(`
loki.echo "out" { }
loki.source.file "app" {
	targets    = [{__path__ = %q}]
	forward_to = [loki.echo.out.receiver]
}
prometheus.scrape "shop" {
	targets    = [{__address__ = "127.0.0.1:1"}]
	forward_to = []
}`, path))
	c := startCollector(t, block, func(cfg *Config) { cfg.StoragePath = storage })

	c.waitUntil(func() bool { return strings.Contains(c.log.String(), "new-line") }, "the file is read")
	if strings.Contains(c.log.String(), "old-line") {
		t.Error("the line that Alloy has read is sent again")
	}

	c.waitUntil(func() bool {
		_, targets := c.get("/api/v0/fleet/targets")
		return strings.Contains(targets, `"remotecfg/prometheus.scrape.shop"`)
	}, "the target has Alloy's job")
}
