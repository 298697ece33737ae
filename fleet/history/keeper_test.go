package history

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A testNode reads one log of the job shop, which has 20 lines a second until quietAt.
type testNode struct {
	*fleettest.Process
	stop func()

	mu      sync.Mutex
	keeper  *Keeper
	events  []fleet.Event
	quietAt time.Time
}

func newTestNode(p *fleettest.Process) *testNode {
	n := &testNode{Process: p, quietAt: time.Now().Add(24 * time.Hour)}
	p.Serve(func(ctx context.Context, req poll.Request) (any, error) { return n.load().Answer(ctx, req) })
	n.replaceKeeper()
	return n
}

func (n *testNode) load() *Keeper {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.keeper
}

func (n *testNode) replaceKeeper() {
	started := time.Now()
	cfg := Config{Env: n.NewEnv(), Targets: func() []*status.Target { return nil }}
	cfg.NeedsVerdict = func() bool { return false }
	cfg.RecordVerdict = func(context.Context, bool) {}
	cfg.Events = func(time.Time) []fleet.Event {
		n.mu.Lock()
		defer n.mu.Unlock()
		return slices.Clone(n.events)
	}
	cfg.Sources = func() ([]status.Source, time.Time) {
		n.mu.Lock()
		defer n.mu.Unlock()
		written := max(fleet.ChooseEarlier(time.Now(), n.quietAt).Sub(started), 0)
		return []status.Source{{Name: "shop.log", Labels: labels.FromStrings("job", "shop"), Lines: int64(20 * written.Seconds())}}, time.Now()
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.keeper = NewKeeper(cfg, n.NewPoller())
	n.events = nil
}

func (n *testNode) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.load().Run(ctx) })
	n.stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(n.stop)
}

func (n *testNode) reload() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, fleet.Event{At: time.Now(), Seen: n.Name, Node: n.Name, Kind: fleet.EventReloaded, Text: "reload of " + n.Name})
}

func (n *testNode) silenceLog() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.quietAt = time.Now()
}

func (n *testNode) checkEvents(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, e := range n.load().ListEvents(t.Context()) {
		got = append(got, e.Text)
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("%s lists %q; want %q", n.Name, got, want)
	}
}

func startCluster(t *testing.T, names ...string) *fleettest.Cluster[*testNode] {
	c := fleettest.NewCluster(t, newTestNode, names...)
	for _, n := range c.Nodes {
		n.start(t)
	}
	return c
}

// restartAll replaces each node by one without a disk, within a few seconds.
func restartAll(t *testing.T, c *fleettest.Cluster[*testNode]) {
	for _, name := range c.Names {
		c.ChangeMember(name, func(*fleet.Peer) {}, func(*owner.Member) {}) // it announces its leave
		time.Sleep(time.Second)

		c.Nodes[name].stop()
		c.Nodes[name].replaceKeeper()
		c.Nodes[name].start(t)
		c.ChangeMember(name, func(p *fleet.Peer) { p.Instance += "+" }, func(*owner.Member) {})
		time.Sleep(time.Second)
	}
}

const beginning = "the history is complete only from here on"

func TestHistorySurvivesRollingRestartWithoutDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "a", "b", "c")
		c.Nodes["b"].reload()
		time.Sleep(10*time.Minute + time.Second)
		c.Nodes["a"].reload()
		c.Nodes["c"].reload()

		restartAll(t, c)
		for _, n := range c.Nodes {
			n.checkEvents(t, beginning, "reload of b", "reload of a", "reload of c")
		}
	})
}

func TestVolumeOfJobsSurvivesRollingRestartWithoutDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "a", "b", "c")
		time.Sleep(5*time.Minute + time.Second)
		restartAll(t, c)
		for _, n := range c.Nodes {
			n.silenceLog()
		}

		time.Sleep(90 * time.Second)
		for _, n := range c.Nodes {
			notes := n.load().ListNotes()
			if len(notes) != 1 || notes[0].Severity != fleet.SeverityNote || notes[0].Job != "shop" || notes[0].Reason != "quiet" {
				t.Errorf("%s has the notes %+v", n.Name, notes)
			}
			n.checkEvents(t, beginning, "job shop has gone quiet")
		}
	})
}

func TestRestoredHistoryShowsTheDowntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startCluster(t, "a").Nodes["a"]
		time.Sleep(5 * time.Minute)
		n.reload()
		n.stop()
		data, err := n.load().Encode()
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(8 * time.Hour)
		n.replaceKeeper()
		if err := n.load().Restore(data); err != nil {
			t.Fatal(err)
		}
		n.start(t)
		n.silenceLog()
		time.Sleep(time.Minute)
		n.checkEvents(t, beginning, "reload of a", "no node has a record of the 8 h", "job shop has gone quiet")
	})
}

// The fields of this record must stay readable in every later build.
const recordOfVersion1 = `{"version":1,
"events":[{"at":"1999-12-31T22:10:00Z","seen":"c","node":"c","kind":"reloaded","text":"reload of c","moved":-1}],
"problems":[{"start":{"at":"1999-12-31T22:20:00Z","kind":"problem","problem":"p","text":"down"},"resolved":"1999-12-31T22:30:00Z"}],
"observed":[{"from":"1999-12-31T22:00:00Z","to":"1999-12-31T23:00:00Z"}],
"jobs":{"from":"1999-12-31T22:00:00Z","at":"1999-12-31T23:00:00Z",
"states":[{"name":"cart","seen":"1999-12-31T23:00:00Z","inputs":6,"usual":600,"samples":240}]}}`

func TestHistoryThatArrivesLateReachesAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "a", "b")
		time.Sleep(time.Second) // b has fetched the whole record of a
		if err := c.Nodes["a"].load().Restore([]byte(recordOfVersion1)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Minute)
		c.Nodes["b"].checkEvents(t, beginning, "reload of c", "down", "down", "no node has a record of the 1 h", "job cart has vanished")
	})
}

func TestRestoreRejectsOtherFormats(t *testing.T) {
	for _, data := range []string{"", `{"version":1,"events":[`, `{}`, `{"version":2,"events":[{"text":"x"}]}`} {
		k := fleettest.NewCluster(t, newTestNode, "a").Nodes["a"].load()
		if err := k.Restore([]byte(data)); err == nil || len(k.record.Events) > 0 {
			t.Errorf("%q: got the error %v and the events %v", data, err, k.record.Events)
		}
	}
}

func TestSilentNodeIsNamedAndChangesNoJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "a", "b")
		c.Nodes["a"].silenceLog()
		time.Sleep(5 * time.Minute)
		c.Nodes["b"].Stopped.Store(true)
		time.Sleep(5 * time.Minute)
		c.Nodes["a"].checkEvents(t, beginning, "the latest events of b are not known: no answer within 2s")
	})
}

func TestOnlyOneNodePollsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fleettest.NewWatchingCluster(t, newTestNode, 20)
		for _, n := range c.Nodes {
			n.start(t)
		}
		synctest.Sleep(5*time.Minute - time.Second)

		// Ten rounds ask for events and jobs, and one for the record.
		n := c.Nodes["n007"]
		n.Mu.Lock()
		defer n.Mu.Unlock()
		if n.Requests == 0 || n.Requests > 21 {
			t.Errorf("a node has received %d requests", n.Requests)
		}
	})
}
