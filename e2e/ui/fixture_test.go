package ui

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// A fixture is the environment of one test: targets, a receiver, and the nodes' configuration.
type fixture struct {
	t                 *testing.T
	targets           int
	fleet             *httptest.Server // each path below / is a target
	sink              *httptest.Server
	addrs             []string // of all nodes, running or not
	nodes             map[string]*node
	config            string
	flags             []string // further flags of the nodes
	hasRejectedSeries bool     // targets expose rejectedSeries
}

// rejectedSeries is a series that the receiver rejects. Its name resembles no other part of a
// request, so it remains plain text after compression.
const rejectedSeries = "QXZJKVW"

// A node is a running divvy.
type node struct {
	t    *testing.T
	name string
	addr string
	cmd  *exec.Cmd
	dir  string
	done chan struct{} // closed when the process has ended

	mu  sync.Mutex
	log bytes.Buffer
}

// newFixture prepares a fixture for up to three nodes.
func newFixture(t *testing.T, targets int) *fixture {
	t.Helper()
	fx := &fixture{t: t, targets: targets, nodes: map[string]*node{}, config: config}
	fx.fleet = httptest.NewServer(http.HandlerFunc(fx.serveTargets))
	fx.sink = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); bytes.Contains(body, []byte(rejectedSeries)) {
			http.Error(w, "label value too long", http.StatusBadRequest)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(func() { fx.fleet.CloseClientConnections(); fx.fleet.Close(); fx.sink.Close() })
	for range 3 {
		fx.addrs = append(fx.addrs, testnet.ReserveAddr(t))
	}
	return fx
}

// serveTargets serves the targets at /metrics/N, and lists them at /sd. A target fails if N ends in
// 13.
func (fx *fixture) serveTargets(rw http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/sd" {
		rw.Header().Set("Content-Type", "application/json")
		fmt.Fprint(rw, "[")
		for i := range fx.targets {
			if i > 0 {
				fmt.Fprint(rw, ",")
			}
			fmt.Fprintf(rw, `{"targets":[%q],"labels":{"__metrics_path__":"/metrics/%d","shop":"s%d","instance":"shop-%04d"}}`,
				fx.fleet.Listener.Addr(), i, i%7, i)
		}
		fmt.Fprint(rw, "]")
		return
	}
	if strings.HasSuffix(r.URL.Path, "13") {
		http.Error(rw, "out of order", http.StatusServiceUnavailable)
		return
	}
	if fx.hasRejectedSeries {
		fmt.Fprintln(rw, rejectedSeries, 1)
	}
	for i := range 20 {
		fmt.Fprintf(rw, "sold_total{article=\"a%d\"} %d\n", i, time.Now().UnixMilli()/int64(i+100))
	}
}

// config is the nodes' configuration. SD, SINK and MORE are placeholders.
const config = `
livedebugging {
  enabled = true
}

discovery.http "shops" {
  url              = "SD"
  refresh_interval = "5s"
}

discovery.relabel "shops" {
  targets = discovery.http.shops.targets
  rule {
    source_labels = ["shop"]
    regex         = "s6"
    action        = "drop"
  }
  rule {
    source_labels = ["shop"]
    regex         = "s(.*)"
    target_label  = "number"
  }
MORE
}

declare "till" {
  argument "to" {
    optional = false
  }
  prometheus.relabel "article" {
    rule {
      source_labels = ["article"]
      regex         = "a1"
      action        = "drop"
    }
    forward_to = argument.to.value
  }
  export "receiver" {
    value = prometheus.relabel.article.receiver
  }
}

till "first" {
  to = [prometheus.remote_write.store.receiver]
}

prometheus.scrape "shops" {
  targets         = discovery.relabel.shops.output
  scrape_interval = "2s"
  scrape_timeout  = "1s"
  clustering {
    enabled = true
  }
  forward_to = [till.first.receiver]
}

prometheus.remote_write "store" {
  endpoint {
    url = "SINK"
    basic_auth {
      username = "till"
      password = "not-for-your-eyes"
    }
  }
}
`

// startNodes starts nodes and waits until they see each other.
func (fx *fixture) startNodes(names ...string) {
	fx.t.Helper()
	for _, name := range names {
		fx.launchNode(name)
	}
	deadline := time.Now().Add(30 * time.Second)
	for _, name := range names {
		for n := fx.nodes[name]; strings.Count(n.get("/api/v0/web/peers"), `"participant"`) != len(names); {
			if time.Now().After(deadline) {
				fx.t.Fatalf("node %s does not see %v as participants; its log:\n%s", name, names, n.readLog())
			}
			<-time.After(100 * time.Millisecond)
		}
	}
}

// startAlone starts the node a, which expects no peers and so has no problem.
func (fx *fixture) startAlone() {
	fx.t.Helper()
	fx.addrs = fx.addrs[:1]
	fx.startNodes("a")
}

// launchNode starts a node. The last letter of its name selects its address.
func (fx *fixture) launchNode(name string) {
	fx.t.Helper()
	dir := fx.t.TempDir()
	text := strings.NewReplacer("SD", fx.fleet.URL+"/sd", "SINK", fx.sink.URL+"/write", "MORE", "").Replace(fx.config)
	path := filepath.Join(dir, "config.alloy")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		fx.t.Fatal(err)
	}
	n := &node{t: fx.t, name: name, addr: fx.addrs[name[len(name)-1]-'a'], dir: dir, done: make(chan struct{})}
	n.cmd = exec.Command(*binary, "run", "--server.http.listen-addr="+n.addr,
		"--storage.path="+filepath.Join(dir, "data"), "--cluster.enabled", "--cluster.node-name="+name,
		"--cluster.advertise-address="+n.addr, "--cluster.join-addresses="+strings.Join(fx.addrs, ","), path)
	n.cmd.Args = append(n.cmd.Args, fx.flags...)
	n.cmd.Env = append(os.Environ(), "NODE="+name)
	n.cmd.Stdout, n.cmd.Stderr = n, n
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := n.cmd.Start(); err != nil {
		fx.t.Fatal(err)
	}
	go func() {
		_ = n.cmd.Wait() // the exit status is irrelevant here
		close(n.done)
	}()
	fx.nodes[name] = n
	fx.t.Cleanup(n.stop)
}

// stop kills the node, and fails the test if the node has exited by itself. A page would only show
// that the node is missing.
func (n *node) stop() {
	n.kill()
	if state := n.cmd.ProcessState; state.Exited() {
		n.t.Errorf("node %s has ended early with %s; its log:\n%s", n.name, state, n.readLog())
	}
}

// Write records the node's output.
func (n *node) Write(p []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(p)
}

// readLog returns the node's output so far.
func (n *node) readLog() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.String()
}

// kill ends the node as a crash would.
func (n *node) kill() {
	_ = n.cmd.Process.Kill() // it may have ended
	<-n.done
}

// url returns the URL of path on the node.
func (n *node) url(path string) string { return "http://" + n.addr + path }

// get returns the response body, or "" if the request fails.
func (n *node) get(path string) string {
	client := http.Client{Timeout: 5 * time.Second}
	resp, err := client.Get(n.url(path))
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// editConfig replaces a text in the node's configuration, and reloads it.
func (n *node) editConfig(old, replacement string) {
	n.t.Helper()
	path := filepath.Join(n.dir, "config.alloy")
	text, err := os.ReadFile(path)
	if err != nil {
		n.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), old, replacement)), 0o600); err != nil {
		n.t.Fatal(err)
	}

	resp, err := http.Post(n.url("/-/reload"), "", nil)
	if err != nil {
		n.t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		n.t.Fatalf("reload %s: %s", n.name, resp.Status)
	}
}
