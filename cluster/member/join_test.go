package member

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

// startOtherServer runs a server that is not a node in the bubble's network.
func (b *bubble) startOtherServer(addr string, serve func(net.Listener)) {
	l := b.net.Listen(addr)
	done := make(chan struct{})
	go func() { defer close(done); serve(l) }()
	b.cleanups = append(b.cleanups, func() { l.Close(); <-done })
}

// A failed join is reported on one line with the reason for each address, and does not affect the
// existing cluster.
func TestHealthExplainsAFailedJoin(t *testing.T) {
	const peer = "10.0.0.1:80"
	secret := func(s string) func(*Config) { return func(c *Config) { c.Secret = []byte(s) } }
	banner := func(l net.Listener) {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				go func() { _, _ = io.Copy(io.Discard, c) }()
				fmt.Fprint(c, "SSH-2.0-OpenSSH_9.6\r\n")
			}()
		}
	}
	f := func(desc, want string, theirs, ours func(*Config), servers ...func(net.Listener)) {
		t.Helper()
		inBubble(t, func(b *bubble) {
			b.start("node-0", theirs)
			b.awaitConverged(time.Second, "the cluster", 1, b.listNodes()...)
			for _, s := range servers {
				b.startOtherServer("10.0.0.9:80", s)
			}
			x := b.start("node-1", func(c *Config) {
				c.Peers = func(context.Context) ([]string, error) {
					if len(servers) > 0 || ours == nil {
						return []string{"10.0.0.9:80"}, nil
					}
					return []string{peer}, nil
				}
				if ours != nil {
					ours(c)
				}
			})
			synctest.Sleep(20 * time.Second)
			if err := x.Health(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: %v; want %q", desc, err, want)
			}
			for _, p := range b.listNodes() {
				if n := p.View().Load().Size(time.Now()); n != 1 {
					t.Errorf("%s: %s sees %d members", desc, p.cfg.Name, n)
				}
			}
		})
	}
	f("nobody listens", "10.0.0.9:80: dial tcp 10.0.0.9:80: connection refused", nil, nil)
	f("a banner", "it does not use HTTP/2", nil, nil, banner)
	f("another cluster", `this is cluster "test", not "other"`, nil, func(c *Config) { c.Cluster = "other" })
	f("another secret", "another secret than this cluster's", secret("0123456789abcdef"), secret("0123456789abcdeF"))
	f("no secret", "this cluster has a secret", secret("0123456789abcdef"), func(*Config) {})
	f("a secret too many", "this node has none", nil, secret("0123456789abcdef"))
}

// The warning ends as soon as a peer joins this node, not at this node's next search.
func TestPeerThatArrivesLaterEndsTheWarning(t *testing.T) {
	inBubble(t, func(b *bubble) {
		registry := prometheus.NewRegistry()
		first := b.start("node-0", func(c *Config) {
			c.Registry = registry
			c.Peers = func(context.Context) ([]string, error) { return []string{hostOf("node-1") + ":80"}, nil }
		})

		f := func(want int) {
			t.Helper()
			synctest.Wait()
			if err := first.Health(); (err != nil) != (want == 1) {
				t.Errorf("the health is %v; want %d problems", err, want)
			}

			const name = "divvy_cluster_peers_missing"
			page := fmt.Sprintf("# HELP %[1]s 1 if peers were expected and none was found.\n"+
				"# TYPE %[1]s gauge\n%[1]s{cluster_name=\"test\"} %d\n", name, want)
			if err := testutil.GatherAndCompare(registry, strings.NewReader(page), name); err != nil {
				t.Error(err)
			}
		}

		// The searches are far apart by then, so that node-1 arrives between two of them.
		time.Sleep(4 * maxBackoff)
		f(1)

		b.start("node-1", nil)
		time.Sleep(100 * time.Millisecond)
		f(0)
	})
}
