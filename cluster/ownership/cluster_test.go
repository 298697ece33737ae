package ownership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	key  owner.Key = 42
	id             = 7
	step           = 10 * time.Millisecond
)

var epoch = time.Unix(1_800_000_000, 0)

func at(seconds float64) time.Time {
	return epoch.Add(time.Duration(seconds*1000+0.5) * time.Millisecond)
}

// An ownerPeriod makes a node the owner of all items from a second on.
type ownerPeriod struct {
	node string
	from float64
}

// buildView returns a View in which only one member serves at a time. A node with several periods
// is one process that stands aside between them.
func buildView(periods ...ownerPeriod) owner.View {
	members := make([]owner.Member, len(periods))
	for i, r := range periods {
		members[i] = owner.Member{Name: r.node, From: at(r.from)}
		if i > 0 {
			members[i-1].Until = members[i].From
		}
	}
	return owner.NewView(members...)
}

func buildConfig(self string, send func(string, handover.Message)) Config[string] {
	return Config[string]{
		Self: self, Reaches: func(node string) bool { return node != "dead" }, Send: send,
		Encode: func(s string) ([]byte, string) { return []byte(s), "" },
		Decode: func(m handover.Message) (string, error) { return string(m.State), nil },
	}
}

// A cluster runs the Tables of the nodes a, b and c with one item. A run appends the name of its
// node to the state.
type cluster struct {
	t        *testing.T
	now      time.Time
	nodes    map[string]*node
	delay    func() time.Duration // of a message
	stopTime time.Duration        // that a run needs to stop
	timers   []timer
	events   []string
	sent     []handover.Message
}

type timer struct {
	at time.Time
	f  func()
}

type node struct {
	*Table[string]
	name      string
	view      owner.View
	isNewView bool
	state     string
	busyUntil time.Time // it makes no Turn before
	isMuted   bool      // its messages are lost
	isDead    bool
}

func newCluster(t *testing.T, view owner.View) *cluster {
	c := &cluster{t: t, now: epoch, nodes: map[string]*node{}, delay: func() time.Duration { return 100 * time.Millisecond }}
	for _, name := range []string{"a", "b", "c"} {
		c.startNode(name)
	}
	c.setView(view)
	return c
}

func (c *cluster) startNode(name string) {
	n := &node{name: name}
	cfg := buildConfig(name, func(to string, m handover.Message) {
		c.sent = append(c.sent, m)
		if !n.isMuted {
			c.after(c.delay(), func() { c.nodes[to].Receive(m) })
		}
	})
	cfg.Reaches = func(to string) bool { return !c.nodes[to].isDead }
	n.Table, c.nodes[name] = NewTable(cfg, LogPolicy()), n
	c.setKeys(name, key)
}

// setKeys sets the keys by which a node knows the item: one or none.
func (c *cluster) setKeys(name string, keys ...owner.Key) {
	var entries []Entry
	for _, k := range keys {
		entries = append(entries, Entry{ID: id, Locator: owner.Locator{Key: k}})
	}
	c.nodes[name].Set(c.now, entries)
}

func (c *cluster) setView(view owner.View) {
	for _, n := range c.nodes {
		n.view, n.isNewView = view, true
	}
}

func (c *cluster) after(d time.Duration, f func()) {
	c.timers = append(c.timers, timer{c.now.Add(d), f})
}

// runUntil advances the time to a second. A node makes a Turn only if it has a reason to.
func (c *cluster) runUntil(second float64) {
	for ; c.now.Before(at(second)); c.now = c.now.Add(step) {
		timers := c.timers
		c.timers = nil
		for _, x := range timers {
			if c.now.Before(x.at) {
				c.timers = append(c.timers, x)
			} else {
				x.f()
			}
		}
		for _, name := range []string{"a", "b", "c"} {
			if n := c.nodes[name]; !n.isDead && !c.now.Before(n.busyUntil) {
				c.turn(n)
			}
		}
	}
}

func (c *cluster) turn(n *node) {
	if next := n.Next(); n.isNewView || n.isChanged || (!next.IsZero() && !next.After(c.now)) {
		n.Turn(c.now, n.view, n.isNewView)
		n.isNewView = false
	}
	for _, a := range n.TakeActions() {
		event := fmt.Sprintf("%.1f %s ", c.now.Sub(epoch).Seconds(), n.name)
		if a.IsStop {
			c.events = append(c.events, event+"stops")
			c.after(c.stopTime, func() { n.Stopped(id, n.state) })
		} else {
			c.events, n.state = append(c.events, event+"starts after "+a.State), a.State+n.name
		}
	}
}

// expect runs until a second, and checks the events since the previous call.
func (c *cluster) expect(second float64, want ...string) {
	c.t.Helper()
	c.runUntil(second)
	if !slices.Equal(c.events, want) {
		c.t.Errorf("got  %q\nwant %q", c.events, want)
	}
	c.events = nil
}
