package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const config = `logging { level = "error" }
discovery.http "all" { url = %q }
prometheus.scrape "all" {
  targets         = discovery.http.all.targets
  scrape_interval = %q
  forward_to      = [prometheus.remote_write.all.receiver]
  clustering { enabled = true }
}
prometheus.remote_write "all" {
  endpoint { url = %q }
}
`

const (
	batches      = 10
	firstPort    = 21000 // below the ports of outgoing connections, so that a restarted node gets its own back
	readyTimeout = time.Minute
)

// A cluster is a set of nodes that scrape one test bed.
type cluster struct {
	dir   string
	nodes []*node
}

// A node is a series of processes with one name, address and directory.
type node struct {
	addr     string
	command  []string
	process  *exec.Cmd     // nil: it has not been started
	pid      atomic.Int64  // of the latest process that was ready
	endedCPU time.Duration // of the earlier processes
}

// openCluster writes the configuration. It starts no node.
func openCluster(binary string, size int, bed *testbed.Bed) (*cluster, error) {
	dir, err := os.MkdirTemp("", "rollout")
	if err != nil {
		return nil, err
	}
	c := &cluster{dir: dir}

	path := filepath.Join(dir, "config.alloy")
	text := fmt.Appendf(nil, config, bed.DiscoveryURL(), scrapeInterval, bed.WriteURL())
	if err := os.WriteFile(path, text, 0o600); err != nil {
		c.close()
		return nil, err
	}

	var addrs []string
	for i := range size {
		addrs = append(addrs, fmt.Sprint("[::1]:", firstPort+i))
	}
	for i, addr := range addrs {
		name := fmt.Sprint("node-", i)
		c.nodes = append(c.nodes, &node{addr: addr, command: []string{
			binary, "run",
			"--storage.path=" + filepath.Join(dir, name),
			"--server.http.listen-addr=" + addr,
			"--cluster.enabled",
			"--cluster.node-name=" + name,
			"--cluster.advertise-address=" + addr,
			"--cluster.join-addresses=" + strings.Join([]string{addrs[0], addrs[1], addrs[size-1]}, ","), // of different batches
			// The first nodes would otherwise scrape all targets, and need the memory for that.
			fmt.Sprint("--cluster.wait-for-size=", size*3/4),
			path,
		}})
	}
	return c, nil
}

// close kills the nodes and removes their files.
func (c *cluster) close() {
	for _, n := range c.nodes {
		if n.process != nil {
			_ = n.process.Process.Kill() // it may have ended
			_ = n.process.Wait()
		}
	}
	os.RemoveAll(c.dir)
}

// startAll starts a few nodes at a time, because they share the cores of one machine. Each join
// costs all nodes CPU time, so beyond 70 nodes, five at once overload two cores.
func (c *cluster) startAll(ctx context.Context) error {
	start := func(n *node) error { return n.start(ctx) }
	first := min(len(c.nodes), 70)

	if err := runInBatches(c.nodes[:first], 5, start); err != nil {
		return err
	}
	return runInBatches(c.nodes[first:], 1, start)
}

// restartAll restarts the nodes in batches. As in Kubernetes, the size of a batch is rounded up.
func (c *cluster) restartAll(ctx context.Context) error {
	size := (len(c.nodes) + batches - 1) / batches
	return runInBatches(c.nodes, size, func(n *node) error { return n.restart(ctx) })
}

// runInBatches calls f concurrently for the nodes of one batch after the other.
func runInBatches(nodes []*node, size int, f func(*node) error) error {
	for batch := range slices.Chunk(nodes, size) {
		var group errgroup.Group
		for _, n := range batch {
			group.Go(func() error { return f(n) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// start starts a process, and returns when it serves.
func (n *node) start(ctx context.Context) error {
	cmd := exec.Command(n.command[0], n.command[1:]...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // idle threads of so many processes would fill the machine
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start node %s: %w", n.addr, err)
	}

	n.process = cmd
	return n.awaitReady(ctx)
}

func (n *node) restart(ctx context.Context) error {
	if err := errors.Join(n.process.Process.Signal(syscall.SIGTERM), n.process.Wait()); err != nil {
		return fmt.Errorf("stop node %s: %w", n.addr, err)
	}
	n.endedCPU += n.process.ProcessState.UserTime() + n.process.ProcessState.SystemTime()

	return n.start(ctx)
}

// awaitReady returns when the node serves.
func (n *node) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()

	for {
		_, err := n.get("/-/ready")
		if err == nil {
			n.pid.Store(int64(n.process.Process.Pid))
			return nil
		}
		if !backoff.Sleep(ctx, 500*time.Millisecond) {
			return fmt.Errorf("wait for node %s: %w", n.addr, err)
		}
	}
}

// get returns the body of a successful response.
func (n *node) get(path string) (string, error) {
	client := http.Client{Timeout: 5 * time.Second}
	resp, err := client.Get("http://" + n.addr + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("get %s: %s", path, resp.Status)
	}
	return string(body), err
}
