package e2e

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/member"
	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// A lenderNode is an in-process cluster member. It lends keys but does not scrape.
type lenderNode struct {
	*member.Node
	addr string
}

// A peerLink holds the connections between two lenders, so that a test can cut them.
type peerLink struct {
	mu    sync.Mutex // guards the fields below
	cut   bool
	conns []net.Conn
}

// newDialer returns the dial function for one end; other is the address of the other end.
func (l *peerLink) newDialer(other string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, addr)
		if err != nil || addr != other {
			return conn, err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.cut {
			conn.Close()
			return nil, errors.New("the link is cut")
		}
		l.conns = append(l.conns, conn)
		return conn, nil
	}
}

// setCut cuts or restores the link.
func (l *peerLink) setCut(cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = cut
	if cut {
		for _, c := range l.conns {
			c.Close()
		}
		l.conns = nil
	}
}

// startLender starts a lender at the address of the named node. It connects to other through l.
func (c *cluster) startLender(name, other string, l *peerLink) *lenderNode {
	c.t.Helper()
	addr := c.addrs[name[0]-'a']
	n, err := member.Open(member.Config{
		Name: name, Advertise: netip.MustParseAddrPort(addr), Dial: l.newDialer(c.addrs[other[0]-'a']),
		Peers: func(context.Context) ([]string, error) { return c.addrs, nil },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	server := &http.Server{Addr: addr, Handler: n.Handler(), Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.ListenAndServe() })
	wg.Go(func() { n.Run(ctx) })
	c.t.Cleanup(func() {
		cancel()
		server.Close()
		wg.Wait()
		n.Close()
	})
	n.Ready()
	return &lenderNode{n, addr}
}

// listSpots returns the keys of the targets, in order.
func (c *cluster) listSpots() (spots []owner.Spot) {
	for _, g := range c.fleet.Groups(c.targets.Addr()) {
		target := labels.FromStrings("__address__", g.Targets[0], "__metrics_path__", g.Labels["__metrics_path__"], "instance", g.Labels["instance"])
		spots = append(spots, owner.Spot{Key: owner.TargetKey(target), Fetch: owner.FetchKey(target)})
	}
	return spots
}

// listFetchKeys returns the fetch keys of the targets, in order.
func (c *cluster) listFetchKeys() (keys []owner.Key) {
	for _, s := range c.listSpots() {
		keys = append(keys, s.Fetch)
	}
	return keys
}

// checkOwnedSlots fails the test unless, since from, the named node scraped exactly the slots that
// the lenders' Views assign to it, each once.
func (c *cluster) checkOwnedSlots(name string, from time.Time, lenders ...*lenderNode) {
	c.t.Helper()
	requireSlotGroup(c.t)
	to := time.Now().Add(-slotLate)
	wrong := 0
	own := 0
	for i, spot := range c.listSpots() {
		for slot := owner.NextSlot(spot.Key, slotInterval, from); slot.Before(to); slot = slot.Add(slotInterval) {
			seen := filterScrapes(c.fleet.Scrapes(i), slot.Add(-slotEarly), slot.Add(slotInterval-slotEarly))
			for _, l := range lenders {
				want := 0
				if m, _ := l.View().Load().OwnerOf(spot, slot); m.Name == name {
					want, own = 1, own+1
				}
				if len(seen) != want {
					wrong++
					c.t.Logf("target %d at %s: %d scrapes, want %d", i, slot.Format("15:04:05.000"), len(seen), want)
				}
				if len(seen) > want {
					forbidRepeat(c.t)
				}
			}
		}
	}
	if wrong > 0 || own == 0 {
		c.t.Errorf("%d slots of %s are missed or doubled; %d are its own", wrong, name, own)
	}
}

func (l *lenderNode) countActiveLoans() (n int) {
	now := time.Now()
	for _, x := range l.View().Load().Loans() {
		if !x.From.After(now) && (x.Until.IsZero() || x.Until.After(now)) {
			n++
		}
	}
	return n
}

// A node of the first release joins two lenders, and then becomes the only peer that both can
// reach. It neither applies nor forwards loans. All loans end at the effective time of its join,
// and each slot has one owner throughout.
func TestNodeOfTheFirstVersionEndsLoansAndCostsNoSlot(t *testing.T) {
	old := buildRelease(t, release010)
	t.Parallel()
	c := newCluster(t, 3)
	between := &peerLink{}
	lenders := []*lenderNode{c.startLender("b", "c", between), c.startLender("c", "b", between)}
	serving := func(n int) func() bool {
		return func() bool {
			return !slices.ContainsFunc(lenders, func(l *lenderNode) bool {
				return l.Stage() != roster.Serving || l.View().Load().Size(time.Now()) != n
			})
		}
	}
	c.waitUntil(4*leadTime, "both serve", serving(2))
	for i, l := range lenders {
		if got := l.Lend(time.Now().Add(leadTime+time.Second), c.listFetchKeys()[i*30:i*30+30], nil); got != roster.Taken {
			t.Fatalf("%s: %s", l.addr, got)
		}
	}
	c.waitUntil(2*leadTime, "they lend", func() bool { return lenders[0].countActiveLoans() == 60 && lenders[1].countActiveLoans() == 60 })

	from := time.Now()
	a := c.node("a")
	a.program = old
	a.start()
	c.waitUntil(4*leadTime, "all take part", func() bool { return serving(3)() && slices.Equal(a.listParticipants(), []string{"a", "b", "c"}) })
	c.wait(slotInterval)
	between.setCut(true)
	c.wait(3 * slotInterval)
	between.setCut(false)
	c.checkOwnedSlots("a", from, lenders...)
	for _, l := range lenders {
		if n, reply := l.countActiveLoans(), l.Lend(time.Now().Add(2*leadTime), c.listFetchKeys()[:1], nil); n != 0 || reply != roster.Unfit {
			t.Errorf("%s: %d loans are active, and another one is %s", l.addr, n, reply)
		}
		for _, e := range l.Entries() {
			if slices.ContainsFunc(e.Loans.List, func(l roster.Loan) bool { return l.Until.IsZero() }) {
				t.Errorf("%s: loans of %s have no end time", l.addr, e.Name)
			}
		}
	}
	if _, metrics := a.get("/metrics"); !strings.Contains(metrics, "\ndivvy_cluster_unconverged_seconds{cluster_name=\"\"} 0\n") {
		t.Error("the old node has not converged with its peers")
	}
	a.stop()
	c.waitUntil(leadTime, "the old node has left", serving(2))
	c.checkOwnedSlots("a", from, lenders...)
}
