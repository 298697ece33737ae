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
	"github.com/divvy-collector/divvy/internal/long"
)

// A lender is a node in this process. It takes part and lends, and scrapes nothing.
type lender struct {
	*member.Node
	addr string
}

// A link is what two lenders have between them.
type link struct {
	mu    sync.Mutex // guards the fields below
	cut   bool
	conns []net.Conn
}

// dialer returns how one end connects; other is the address of the other end.
func (l *link) dialer(other string) func(context.Context, string, string) (net.Conn, error) {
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

// set cuts the link or mends it.
func (l *link) set(cut bool) {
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

// lender starts one at the address of the node of that name, which is linked to
// another one.
func (c *cluster) lender(name, other string, l *link) *lender {
	c.t.Helper()
	addr := c.addrs[name[0]-'a']
	n, err := member.Open(member.Config{
		Name: name, Advertise: netip.MustParseAddrPort(addr), Dial: l.dialer(c.addrs[other[0]-'a']),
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
	return &lender{n, addr}
}

// spots returns the keys of the targets, in order.
func (c *cluster) spots() (spots []owner.Spot) {
	for _, g := range c.fleet.Groups(c.targets.Addr()) {
		target := labels.FromStrings("__address__", g.Targets[0], "__metrics_path__", g.Labels["__metrics_path__"], "instance", g.Labels["instance"])
		spots = append(spots, owner.Spot{Key: owner.TargetKey(target), Fetch: owner.FetchKey(target)})
	}
	return spots
}

// keys returns the fetch keys of the targets, in order.
func (c *cluster) keys() (keys []owner.Key) {
	for _, s := range c.spots() {
		keys = append(keys, s.Fetch)
	}
	return keys
}

// sharedWith fails the test unless a node scraped, since from, each slot that is its
// own by the views of the lenders, once, and no other.
func (c *cluster) sharedWith(name string, from time.Time, lenders ...*lender) {
	c.t.Helper()
	requireSlotGroup(c.t)
	to, wrong, own := time.Now().Add(-slotLate), 0, 0
	for i, spot := range c.spots() {
		for slot := owner.NextSlot(spot.Key, slotEvery, from); slot.Before(to); slot = slot.Add(slotEvery) {
			seen := within(c.fleet.Scrapes(i), slot.Add(-slotEarly), slot.Add(slotEvery-slotEarly))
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

// lentKeys returns how many loans count at the moment.
func (l *lender) lentKeys() (n int) {
	now := time.Now()
	for _, x := range l.View().Load().Loans() {
		if !x.From.After(now) && (x.Until.IsZero() || x.Until.After(now)) {
			n++
		}
	}
	return n
}

// A node of the first version that people have joins two that lend keys, and is then
// the only one that both can talk to. It knows no loans and passes on none. From its
// date on no loan counts, and each slot has one owner throughout.
func TestNodeOfTheFirstVersionEndsLoansAndCostsNoSlot(t *testing.T) {
	long.Require(t)
	old := released(t, "0358601")
	t.Parallel()
	c := newCluster(t, 3)
	between := &link{}
	lenders := []*lender{c.lender("b", "c", between), c.lender("c", "b", between)}
	serving := func(n int) func() bool {
		return func() bool {
			return !slices.ContainsFunc(lenders, func(l *lender) bool {
				return l.Stage() != roster.Serving || l.View().Load().Size(time.Now()) != n
			})
		}
	}
	c.until(4*lead, "both serve", serving(2))
	for i, l := range lenders {
		if got := l.Lend(time.Now().Add(lead+time.Second), c.keys()[i*30:i*30+30], nil); got != roster.Taken {
			t.Fatalf("%s: %s", l.addr, got)
		}
	}
	c.until(2*lead, "they lend", func() bool { return lenders[0].lentKeys() == 60 && lenders[1].lentKeys() == 60 })

	from := time.Now()
	a := c.node("a")
	a.program = old
	a.start()
	c.until(4*lead, "all take part", func() bool { return serving(3)() && slices.Equal(a.participants(), []string{"a", "b", "c"}) })
	c.wait(slotEvery)
	between.set(true)
	c.wait(3 * slotEvery)
	between.set(false)
	c.sharedWith("a", from, lenders...)
	for _, l := range lenders {
		if n, reply := l.lentKeys(), l.Lend(time.Now().Add(2*lead), c.keys()[:1], nil); n != 0 || reply != roster.Unfit {
			t.Errorf("%s: %d loans count, and another one is %s", l.addr, n, reply)
		}
		for _, e := range l.Entries() {
			if slices.ContainsFunc(e.Loans.List, func(l roster.Loan) bool { return l.Until.IsZero() }) {
				t.Errorf("%s: loans of %s are not over for good", l.addr, e.Name)
			}
		}
	}
	if _, metrics := a.get("/metrics"); !strings.Contains(metrics, "\ndivvy_cluster_unconverged_seconds{cluster_name=\"\"} 0\n") {
		t.Error("it sees another cluster than its peers")
	}
	a.stop()
	c.until(lead, "it has left", serving(2))
	c.sharedWith("a", from, lenders...)
}
