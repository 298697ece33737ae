package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"

	"github.com/divvy-collector/divvy/pipeline/gitclone/gittest"
)

// moduleCases has the cached configurations and the directories of components in modules. The
// waiting line arrives only if divvy loads the module and finds the queue of its loki.write.
var moduleCases = []storageCase{
	{
		name: "remotecfg-cache", static: true, rollback: true,
		write:   writeRemoteConfigCache,
		files:   []string{"alloy_seed.json", "remotecfg/*.json", "*/loki.write.out/main/*.log"},
		prepare: prepareRemoteConfigOutage,
		want:    waitingModuleLine,
	},
	{
		name: "git-checkout", upgrade: true, // its name is a hash of the repository's path
		write:   writeGitCheckout,
		files:   []string{"import.git.library/*/current/logs.alloy"},
		prepare: func(*storageFixture) {},
		want:    waitingModuleLine,
	},
	{
		name: "foreach-queue", static: true,
		write:   func(s *storageFixture) { queueModuleLine(s, foreachQueueConfig) },
		files:   []string{"foreach.each/*/loki.write.out/main/*.log"},
		prepare: useConfig(foreachQueueConfig),
		want:    waitingModuleLine,
	},
}

var waitingModuleLine = deliveries{`shop {app="cart"}`: {"2026-01-01T00:00:01.123456789Z waiting [trace_id=t1]"}}

var foreachQueueConfig = fmt.Sprintf(`
foreach "each" {
  collection = ["eu-west.1"]
  var        = "region"
  template {%s}
}
`, lokiAPIConfig+lokiWriteConfig("out"))

// queueModuleLine runs a configuration with loki.source.api and kills divvy while one line waits.
func queueModuleLine(s *storageFixture, config string) {
	s.configure(config)
	s.backend.setFault(rejectAll)
	s.start()
	s.pushLine("shop", "cart", 1, "waiting")
	s.kill()
}

// writeGitCheckout imports a module and deletes its repository. The endpoint of the module has
// no name, so its queue is in a directory that is named by a hash of the URL.
func writeGitCheckout(s *storageFixture) {
	repo := gittest.New(s.t)
	unnamed := strings.Replace(lokiWriteConfig("out"), `name               = "main"`, "", 1)
	repo.Commit("logs.alloy", `declare "logs" {`+lokiAPIConfig+unnamed+"}\n")
	queueModuleLine(s, fmt.Sprintf(`
import.git "library" {
  repository = %q
  path       = "logs.alloy"
}

library.logs "main" { }
`, repo.URL))
	s.must(os.RemoveAll(repo.URL))
}

// remoteConfigBlock reaches the server as a proxy. The name of the cache file is a hash of the
// URL, which therefore must be the same in each run.
const remoteConfigBlock = `
remotecfg {
  url       = "http://config.invalid"
  proxy_url = "http://" + sys.env("HOST") + ":28080"
}
`

// A remoteConfigServer returns one configuration and records the last request for it.
type remoteConfigServer struct {
	collectorv1connect.UnimplementedCollectorServiceHandler
	content string // empty: the request fails
	last    atomic.Pointer[collectorv1.GetConfigRequest]
}

// serveRemoteConfig starts a remoteConfigServer and returns a function that closes it.
func (s *storageFixture) serveRemoteConfig(server *remoteConfigServer) (closeServer func()) {
	_, handler := collectorv1connect.NewCollectorServiceHandler(server)
	listening := s.serve(s.host+":28080", handler)
	return func() { listening.Close() }
}

func (*remoteConfigServer) RegisterCollector(context.Context, *connect.Request[collectorv1.RegisterCollectorRequest]) (*connect.Response[collectorv1.RegisterCollectorResponse], error) {
	return connect.NewResponse(&collectorv1.RegisterCollectorResponse{}), nil
}

func (s *remoteConfigServer) GetConfig(_ context.Context, r *connect.Request[collectorv1.GetConfigRequest]) (*connect.Response[collectorv1.GetConfigResponse], error) {
	s.last.Store(r.Msg)
	if s.content == "" {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("injected fault"))
	}
	return connect.NewResponse(&collectorv1.GetConfigResponse{Content: s.content, Hash: "version-1"}), nil
}

// writeRemoteConfigCache runs the configuration of a server and stops divvy while one line waits.
func writeRemoteConfigCache(s *storageFixture) {
	defer s.serveRemoteConfig(&remoteConfigServer{content: lokiAPIConfig + lokiWriteConfig("out")})()
	s.configure(remoteConfigBlock)
	s.backend.setFault(rejectAll)
	s.start()
	s.pushLine("shop", "cart", 1, "waiting")
	s.stop()
}

// prepareRemoteConfigOutage starts a server that returns no configuration, and checks at the
// end of the test that divvy has sent the stored ID and hash.
func prepareRemoteConfigOutage(s *storageFixture) {
	// The configurations in the archives name well-known ports, which may be in use here.
	freePorts := strings.NewReplacer(":3100", ":23100", "= 3500", "= 23500")
	for _, name := range s.findFiles("remotecfg/*.json") {
		text, err := os.ReadFile(name)
		s.must(err)
		s.must(os.WriteFile(name, []byte(freePorts.Replace(string(text))), 0o644))
	}

	var seed struct{ UID string }
	text, err := os.ReadFile(filepath.Join(s.storage, "alloy_seed.json"))
	s.must(err)
	s.must(json.Unmarshal(text, &seed))
	server := &remoteConfigServer{}
	closeServer := s.serveRemoteConfig(server)
	s.t.Cleanup(func() {
		closeServer()
		if r := server.last.Load(); r.GetId() != seed.UID || r.GetHash() != "version-1" {
			s.t.Errorf("the request has ID %q and hash %q; want %q and version-1", r.GetId(), r.GetHash(), seed.UID)
		}
	})
	// The line is held back until the server has a request, so that divvy is not stopped earlier.
	s.backend.setFault(func(tenant string, body []byte) int {
		if server.last.Load() == nil {
			return rejectAll(tenant, body)
		}
		return 0
	})
	s.configure(remoteConfigBlock)
}

// A node without join addresses finds the peer that the release has stored. The peer has lost
// its own storage, so it cannot make the contact.
func TestReleasedStorageKeepsPeers(t *testing.T) {
	forEachRelease(t, release010, checkStoredPeers)
}

func checkStoredPeers(t *testing.T, old release) {
	c := newCluster(t, 2)
	a, b := c.node("a"), c.node("b")
	for _, d := range []*divvy{a, b} {
		d.program = old.program
		d.configure("")
		d.start()
	}
	c.waitUntil(storageTimeout, "the release stores its peer", func() bool {
		text, _ := os.ReadFile(filepath.Join(a.storage, "cluster", "peers.json"))
		return strings.Contains(string(text), b.addr)
	})
	for _, d := range []*divvy{a, b} {
		d.kill()
		d.program = ""
		d.args = slices.DeleteFunc(d.args, func(arg string) bool { return strings.HasPrefix(arg, "--cluster.join-addresses=") })
	}
	if err := os.RemoveAll(b.storage); err != nil {
		t.Fatal(err)
	}
	b.start()
	a.start()
	c.waitUntil(storageTimeout, "both nodes take part", func() bool { return c.hasConverged("a", "b") })
}
