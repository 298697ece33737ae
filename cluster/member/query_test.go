package member

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
)

func TestQueriesReachTheirHandler(t *testing.T) {
	if testing.Short() {
		t.Skip("real time")
	}
	secret := func(c *Config) { c.Secret = []byte("a secret of sixteen bytes or more") }
	a := startNodeWith(t, "a", secret)
	b := startNodeWith(t, "b", secret, a.addr)
	waitUntil(t, 15*time.Second, "both serve", agreeOnSize(2, a, b))
	long := make([]byte, 3<<20)
	for i, r := 0, rand.New(rand.NewPCG(1, 2)); i < len(long); i++ {
		long[i] = byte(r.Uint32())
	}
	b.Answer("echo", func(_ context.Context, from string, query []byte) ([]byte, error) {
		return append([]byte(from+" asks "), query...), nil
	})
	b.Answer("long", func(context.Context, string, []byte) ([]byte, error) { return long, nil })
	b.Answer("no", func(context.Context, string, []byte) ([]byte, error) { return nil, errors.New("not today") })
	b.Answer("slow", func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})

	f := func(node, kind, query string, want []byte, wantErr string) {
		t.Helper()
		got, err := a.Ask(t.Context(), node, kind, []byte(query))
		switch {
		case wantErr == "" && err != nil:
			t.Errorf("%s of %s: %v", kind, node, err)
		case wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr)):
			t.Errorf("%s of %s fails with %v; want %s", kind, node, err, wantErr)
		case !bytes.Equal(got, want):
			t.Errorf("%s of %s is %.100q (%d bytes)", kind, node, got, len(got))
		}
	}
	f("b", "echo", "who?", []byte("a asks who?"), "")
	f("b", "echo", "", []byte("a asks "), "")
	f("b", "long", "", long, "")
	f("b", "no", "", nil, "not today")
	f("b", "other", "", nil, "404")
	f("b", "echo", strings.Repeat("x", maxQueryBytes+1), nil, "413")
	f("c", "echo", "", nil, "not a living node")
	f("a", "echo", "", nil, "not a living node")

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := a.Ask(ctx, "b", "slow", nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("slow of b fails with %v; want the caller's deadline", err)
	}
}

func TestOnlyAMissingHandlerIsAnUnknownKind(t *testing.T) {
	if testing.Short() {
		t.Skip("real time")
	}
	a := startNodeWith(t, "a", func(*Config) {})
	b := startNodeWith(t, "b", func(*Config) {}, a.addr)
	waitUntil(t, 15*time.Second, "both serve", agreeOnSize(2, a, b))
	b.Answer("failing", func(context.Context, string, []byte) ([]byte, error) { return nil, ErrUnknownKind })

	f := func(node, kind string, want bool) {
		t.Helper()
		_, err := a.Ask(t.Context(), node, kind, nil)
		if err == nil || errors.Is(err, ErrUnknownKind) != want {
			t.Errorf("the query %s to %s has the error %v", kind, node, err)
		}
	}
	f("b", "new", true)
	f("b", "failing", false)
	f("absent", "new", false)
}

// A node may have taken over the address of another one.
func TestQueryForAnotherNodeIsRejected(t *testing.T) {
	if testing.Short() {
		t.Skip("real time")
	}
	n := startNodeWith(t, "a b", func(*Config) {})
	n.Answer("echo", func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
	f := func(asked string, want int) {
		t.Helper()
		x, err := n.client.start(t.Context(), peerCall{addr: n.addr, recipient: asked, route: queryRoute + "echo/c"})
		if err != nil {
			t.Fatal(err)
		}
		resp := x.response
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("asked as %q: %s; want %d", asked, resp.Status, want)
		}
	}
	f("a b", http.StatusOK)
	f("", http.StatusOK)
	f("b", http.StatusMisdirectedRequest)
}

func TestUnauthenticatedQueriesAreRejected(t *testing.T) {
	if testing.Short() {
		t.Skip("real time")
	}
	n := startNodeWith(t, "a", func(c *Config) { c.Secret = []byte("a secret of sixteen bytes or more") })
	n.Answer("echo", func(context.Context, string, []byte) ([]byte, error) {
		t.Error("an unauthenticated query reached the handler")
		return nil, nil
	})
	f := func(cluster, secret string, want int) {
		t.Helper()
		client := &peerClient{cfg: &Config{Cluster: cluster}, http: n.client.http}
		x, err := client.start(t.Context(), peerCall{secret: credentials.Secret(secret), addr: n.addr, route: queryRoute + "echo/b"})
		if err != nil {
			t.Fatal(err)
		}
		resp := x.response
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("cluster %q, secret %q: %s; want %d", cluster, secret, resp.Status, want)
		}
	}
	f(n.cfg.Cluster, "", http.StatusUnauthorized)
	f(n.cfg.Cluster, "another secret of sixteen bytes", http.StatusUnauthorized)
	f("other", "a secret of sixteen bytes or more", http.StatusConflict)
}

// An oversized response is rejected before it fills the memory.
func TestResponseSizeIsBounded(t *testing.T) {
	if b, err := inflate(deflate(make([]byte, 5000)), 5000); err != nil || len(b) != 5000 {
		t.Errorf("the longest answer comes as %d bytes, %v", len(b), err)
	}
	if b, err := inflate(deflate(make([]byte, 5001)), 5000); err == nil {
		t.Errorf("%d bytes passed", len(b))
	}
}

func FuzzInflate(f *testing.F) {
	f.Add([]byte(nil))
	f.Add(deflate(nil))
	f.Add(deflate([]byte("an answer")))
	f.Add(deflate([]byte("an answer"))[:12])
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := inflate(b, 1<<20)
		if err != nil {
			return
		}
		if again, err := inflate(deflate(got), 1<<20); err != nil || !bytes.Equal(again, got) {
			t.Errorf("%q becomes %q, %v", got, again, err)
		}
	})
}

// The balancer queries the load of each node once a minute. The cost includes the encryption.
func TestLoadQueryCostsLessThanAKilobyte(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var sent atomic.Int64
		counted := func(c *Config) {
			c.Secret = []byte("a secret of sixteen bytes or more")
			dial := c.Dial
			c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := dial(ctx, network, addr)
				return meteredConn{conn, &sent}, err
			}
		}
		asking, asked := b.start("node-0", counted), b.start("node-1", counted)
		b.awaitConverged(20*time.Second, "both serve", 2, asking, asked)
		asked.Answer("balance", func(context.Context, string, []byte) ([]byte, error) {
			return fmt.Appendf(nil, `{"view":"16045690984503098046","config":"%x","capacity":8589934592,"load":[1234567,82304.46666666667]}`, make([]byte, 32)), nil
		})
		cost := int64(math.MaxInt64)
		for range 5 {
			b.advanceTime(70 * time.Millisecond)
			before := sent.Load()
			if _, err := asking.Ask(b.t.Context(), "node-1", "balance", []byte(`{"want":"load"}`)); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			cost = min(cost, sent.Load()-before) // time stands still, but other traffic may be due now
		}
		t.Logf("a query and its response are %d bytes", cost)
		if cost == 0 || cost > 1000 {
			t.Error("want 1 to 1000 bytes")
		}
	})
}

// A meteredConn counts the bytes in both directions.
type meteredConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c meteredConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}
