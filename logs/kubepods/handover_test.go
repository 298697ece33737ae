package kubepods

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

const (
	leadTime     = 5 * time.Second // between an announcement and its effective time
	messageDelay = 30 * time.Millisecond
)

// A fleet is a set of sources that share the logs of some containers. The test sets their Views.
type fleet struct {
	t          *testing.T
	api        *kubefake.Kubelet
	sink       *recordingSink
	containers []*kubefake.Container
	written    []int // lines, by container
	targets    []telemetry.Target
	job        string // label of the targets of new nodes
	upgraded   bool   // new nodes support fetch keys
	quorum     owner.Quorum
	disks      map[string]vfs.FS // of new nodes, by name; the default is an empty one

	mu      sync.Mutex
	members map[string]owner.Member
	loans   []owner.Loan
	nodes   map[string]*node // the running nodes
	all     []*node
	demand  telemetry.Demand // of all nodes
}

// A node is one source.
type node struct {
	source *Source
	set    Settings
	stop   context.CancelFunc
	done   chan struct{}
	dead   bool // its lines and messages are discarded
}

// runFleet runs scenario with three nodes and n containers that write continuously. It then stops
// the nodes and calls verify.
func runFleet(t *testing.T, n int, scenario, verify func(f *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, api: kubefake.NewKubelet(), sink: &recordingSink{}, written: make([]int, n), members: map[string]owner.Member{}, nodes: map[string]*node{}}
		for i := range n {
			c := f.api.Add("shop", fmt.Sprintf("web-%d", i), corev1.RestartPolicyAlways, "app")[0]
			c.Start()
			f.containers = append(f.containers, c)
			f.targets = append(f.targets, targetOf(c))
		}
		for _, name := range []string{"a", "b", "c"} {
			f.startNode(name, time.Now().Add(-time.Hour))
		}
		time.Sleep(time.Second) // the first node owned all logs until the others joined
		scenario(f)
		f.writeFor(10 * time.Second)
		time.Sleep(30 * time.Second)
		for name := range maps.Clone(f.nodes) {
			f.stopNode(name)
		}
		verify(f)
	})
}

// writeFor makes the containers write lines for the duration d.
func (f *fleet) writeFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for i, c := range f.containers {
			if rand.IntN(3) == 0 {
				c.Write("%d: %d", i, f.written[i])
				f.written[i]++
			}
		}
	}
}

// startNode starts a node that joins at the given effective time.
func (f *fleet) startNode(name string, from time.Time) {
	n := &node{done: make(chan struct{})}
	n.set = Settings{
		API: &rest.Config{Host: "http://api", Transport: f.api}, Next: nodeSink{f, n}, View: cell.New(owner.View{}),
	}
	n.set.Targets = f.listTargets()
	var err error
	n.source, err = New(Config{
		Settings: n.set, Self: name, Disk: cmp.Or[vfs.FS](f.disks[name], vfs.NewMem()), Log: slog.New(slog.DiscardHandler),
		SendMessage: func(to string, message []byte) {
			time.AfterFunc(messageDelay, func() { f.deliverMessage(n, name, to, message) })
		},
		Reaches: func(node string) bool { f.mu.Lock(); defer f.mu.Unlock(); return f.nodes[node] != nil },
	})
	if err != nil {
		f.t.Fatal(err)
	}
	f.mu.Lock()
	f.nodes[name], f.all = n, append(f.all, n)
	f.members[name] = owner.Member{Name: name, From: from.Round(0), KnowsFetchKeys: f.upgraded}
	f.mu.Unlock()
	f.announce()
	ctx, cancel := context.WithCancel(f.t.Context())
	n.stop = cancel
	go func() {
		defer close(n.done)
		if err := n.source.Run(ctx); err != nil {
			f.t.Error(err)
		}
	}()
}

func (f *fleet) listTargets() []Target {
	found := slices.Clone(f.targets)
	for i := range found {
		found[i] = labels.NewBuilder(found[i]).Set("job", f.job).Labels()
	}
	list, _ := Targets(found, "job")
	return list
}

// deliverMessage passes a message to a node if sender and recipient are both running.
func (f *fleet) deliverMessage(sender *node, from, to string, message []byte) {
	f.mu.Lock()
	n := f.nodes[to]
	if sender.dead {
		n = nil
	}
	f.mu.Unlock()
	if n != nil {
		n.source.ReceiveMessage(from, message)
	}
}

// announce gives all nodes the current View.
func (f *fleet) announce() {
	f.mu.Lock()
	defer f.mu.Unlock()
	view := owner.NewView(slices.Collect(maps.Values(f.members))...).WithLoans(f.loans).WithQuorum(f.quorum)
	for _, n := range f.nodes {
		n.set.View.Set(view)
	}
}

// lend ends all loans after leadTime, and from then on lends every third log to a node.
func (f *fleet) lend(to string, first int) {
	f.mu.Lock()
	effective := time.Now().Add(leadTime).Round(0)
	for i := range f.loans {
		if l := &f.loans[i]; l.Until.IsZero() {
			l.Until = effective
		}
	}
	list, _ := Targets(f.targets, "job")
	for i := first; i < len(list); i += 3 {
		f.loans = append(f.loans, owner.Loan{At: list[i].Key, Holder: to, From: effective, Since: effective})
	}
	f.mu.Unlock()
	f.announce()
}

// leave shuts a node down gracefully.
func (f *fleet) leave(name string) {
	f.mu.Lock()
	m := f.members[name]
	m.Until = time.Now().Add(leadTime).Round(0)
	f.members[name] = m
	f.mu.Unlock()
	f.announce()
	f.writeFor(leadTime + 200*time.Millisecond)
	f.stopNode(name)
}

// A nodeSink accepts the lines of a node until it is killed.
type nodeSink struct {
	fleet *fleet
	node  *node
}

func (s nodeSink) Append(ctx context.Context, list []logs.Entry) error {
	s.fleet.mu.Lock()
	dead := s.node.dead
	s.fleet.mu.Unlock()
	if dead {
		return errors.New("dead")
	}
	return s.fleet.sink.Append(ctx, list)
}

func (s nodeSink) FindDemand() telemetry.Demand {
	s.fleet.mu.Lock()
	defer s.fleet.mu.Unlock()
	return s.fleet.demand
}

func (f *fleet) setDemand(d telemetry.Demand) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.demand = d
}

// kill stops a node without a handover. The others detect it after a delay.
func (f *fleet) kill(name string) {
	f.mu.Lock()
	n, m := f.nodes[name], f.members[name]
	n.dead, m.Until = true, time.Now().Round(0)
	f.members[name] = m
	delete(f.nodes, name)
	f.mu.Unlock()
	n.stop()
	f.writeFor(4 * time.Second)
	f.announce()
	<-n.done
}

// stopNode stops a node, which then receives no more messages.
func (f *fleet) stopNode(name string) {
	n := f.nodes[name]
	n.stop()
	<-n.done
	time.Sleep(2 * messageDelay)
	f.mu.Lock()
	delete(f.nodes, name)
	f.mu.Unlock()
}

// countErrors returns the numbers of lost and duplicated lines, and checks their order.
func (f *fleet) countErrors() (lost, duplicated int) {
	f.t.Helper()
	synctest.Wait()
	got := make([][]int, len(f.containers))
	for _, text := range f.sink.lines {
		var i, n int
		if _, err := fmt.Sscanf(text, "%d: %d", &i, &n); err != nil {
			f.t.Fatalf("line %q: %v", text, err)
		}
		got[i] = append(got[i], n)
	}
	for i, list := range got {
		inOrder := slices.IsSorted(list)
		slices.Sort(list)
		seen := slices.Compact(slices.Clone(list))
		lost += f.written[i] - len(seen)
		duplicated += len(list) - len(seen)
		if !inOrder && len(list) == len(seen) {
			f.t.Errorf("lines of container %d are out of order", i)
		}
	}
	return lost, duplicated
}

// checkExactlyOnce fails the test unless each line has arrived once.
func (f *fleet) checkExactlyOnce() {
	f.t.Helper()
	if lost, duplicated := f.countErrors(); lost != 0 || duplicated != 0 {
		f.t.Errorf("%d lines lost, %d duplicated", lost, duplicated)
	}
}

func TestStableFleetReadsEachLineOnce(t *testing.T) {
	runFleet(t, 20, func(f *fleet) { f.writeFor(20 * time.Second) }, (*fleet).checkExactlyOnce)
}

func TestLogsThatMoveDuringAPauseAreReadOnce(t *testing.T) {
	runFleet(t, 20, func(f *fleet) {
		f.setDemand(telemetry.NeedsPause)
		for i, c := range f.containers {
			for range 10 {
				c.Write("%d: %d %s", i, f.written[i], strings.Repeat("x", pauseCheckBytes))
				f.written[i]++
			}
		}

		f.startNode("d", time.Now().Add(leadTime))
		f.writeFor(time.Minute)
		f.leave("a")
		if lost, _ := f.countErrors(); lost < 10*len(f.containers) {
			t.Errorf("only %d lines are unread during the pause", lost)
		}
		f.setDemand(telemetry.NeedsData)
	}, (*fleet).checkExactlyOnce)
}

func TestPlannedHandoversAreExactlyOnce(t *testing.T) {
	runFleet(t, 30, func(f *fleet) {
		f.writeFor(10 * time.Second)
		f.startNode("d", time.Now().Add(leadTime))
		f.writeFor(10 * time.Second)
		f.leave("a")
		f.writeFor(3 * time.Second)
		f.startNode("a", time.Now().Add(leadTime))
		f.leave("b")
		f.startNode("b", time.Now().Add(leadTime))
		f.writeFor(4 * time.Second)
		f.leave("c")
		if n := len(f.nodes["d"].source.Statuses()); n == 0 {
			t.Error("no log has moved")
		}
	}, (*fleet).checkExactlyOnce)
}

func TestTemporaryWithdrawalIsExactlyOnce(t *testing.T) {
	runFleet(t, 30, func(f *fleet) {
		f.writeFor(5 * time.Second)
		before := len(f.nodes["b"].source.Statuses())
		f.members["b"] = owner.Member{Name: "b", Until: time.Now().Add(leadTime).Round(0)}
		f.announce()
		f.writeFor(time.Minute)
		aside := len(f.nodes["b"].source.Statuses())
		f.members["b again"] = owner.Member{Name: "b", From: time.Now().Add(leadTime).Round(0)}
		f.announce()
		f.writeFor(2 * leadTime)
		if after := len(f.nodes["b"].source.Statuses()); before == 0 || aside > 0 || after != before {
			t.Errorf("b has %d, %d and %d logs", before, aside, after)
		}
	}, (*fleet).checkExactlyOnce)
}

func TestReadersContinueWithAnotherAPIServer(t *testing.T) {
	runFleet(t, 10, func(f *fleet) {
		f.writeFor(5 * time.Second)
		for _, n := range f.nodes {
			n.set.API = &rest.Config{Host: "http://other", Transport: f.api}
			if err := n.source.Update(n.set); err != nil {
				t.Fatal(err)
			}
		}
	}, (*fleet).checkExactlyOnce)
}

// The label job is a part of the key of a log.
func TestUpgradeAndLabelRolloutAreExactlyOnce(t *testing.T) {
	runFleet(t, 30, func(f *fleet) {
		restart := func(name string) {
			f.leave(name)
			f.startNode(name, time.Now().Add(leadTime))
			f.writeFor(10 * time.Second)
		}
		f.writeFor(3 * time.Second)
		f.upgraded = true
		for _, name := range []string{"a", "b", "c"} {
			restart(name)
		}
		f.job = "new"
		n := f.nodes["a"]
		n.set.Targets = f.listTargets()
		if err := n.source.Update(n.set); err != nil {
			t.Fatal(err)
		}
		f.writeFor(10 * time.Second)
		restart("b") // c keeps the old label
	}, (*fleet).checkExactlyOnce)
}

// Two nodes join within milliseconds, and each node notices that before, between
// or after the two times, as a busy node does.
func TestJoinsInQuickSuccessionAreExactlyOnce(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			runFleet(t, 30, func(f *fleet) {
				f.writeFor(5 * time.Second)
				first := time.Now().Add(leadTime)
				f.startNode("d", first)
				f.startNode("e", first.Add(10*time.Millisecond))
				rnd := rand.New(rand.NewPCG(seed, 0))
				before := owner.NewView(f.members["a"], f.members["b"], f.members["c"])
				for _, n := range f.all {
					view := n.set.View.Load()
					n.set.View.Set(before)
					time.AfterFunc(leadTime+time.Duration(rnd.IntN(30)-5)*time.Millisecond, func() { n.set.View.Set(view) })
				}
				f.writeFor(leadTime + time.Second)
			}, (*fleet).checkExactlyOnce)
		})
	}
}

func TestLoansAreExactlyOnce(t *testing.T) {
	runFleet(t, 30, func(f *fleet) {
		f.writeFor(10 * time.Second)
		before := len(f.nodes["a"].source.Statuses())
		f.lend("a", 0)
		f.writeFor(10 * time.Second)
		if after := len(f.nodes["a"].source.Statuses()); after <= before {
			t.Errorf("a has %d logs, and had %d before others were lent to it", after, before)
		}
		for _, c := range f.nodes["a"].source.Costs() { // up to ten lines a second are written
			if name := f.nodes["b"].source.NameOf(c.Key); c.CPU <= 0 || c.CPU > 10*lineCPU || !strings.HasPrefix(name, "shop/web-") {
				t.Errorf("%q costs %+v", name, c)
			}
		}
		for i, to := range []string{"b", "c", "a"} {
			f.lend(to, i)
			f.writeFor(leadTime + time.Second)
		}
	}, (*fleet).checkExactlyOnce)
}

// Discovery finds some containers before a node joins, and the others just after the effective
// time.
func TestLateDiscoveredLogsAreHandedOver(t *testing.T) {
	runFleet(t, 60, func(f *fleet) {
		f.writeFor(10 * time.Second)
		all := f.targets
		f.targets = all[:1]
		f.startNode("d", time.Now().Add(leadTime))
		f.writeFor(leadTime)
		time.Sleep(20 * time.Millisecond)
		d := f.nodes["d"]
		d.set.Targets, _ = Targets(all, "job")
		if err := d.source.Update(d.set); err != nil {
			t.Error(err)
		}
		f.writeFor(10 * time.Second)
		if n := len(d.source.Statuses()); n < 2 {
			t.Error("no log has moved")
		}
	}, (*fleet).checkExactlyOnce)
}

// Lines that a killed node read after its last checkpoint arrive twice, and none is lost.
func TestKillDuplicatesOnlyLinesSinceLastCheckpoint(t *testing.T) {
	runFleet(t, 30, func(f *fleet) {
		f.writeFor(20 * time.Second)
		f.kill("b")
		f.writeFor(10 * time.Second)
		f.startNode("b", time.Now().Add(leadTime))
		f.writeFor(10 * time.Second)
		f.kill("c")
	}, func(f *fleet) {
		lost, duplicated := f.countErrors()
		total := 0
		for _, n := range f.written {
			total += n
		}
		t.Logf("%d of %d lines duplicated", duplicated, total)
		if lost != 0 || duplicated > total/20 {
			t.Errorf("%d lines lost, %d of %d duplicated", lost, duplicated, total)
		}
	})
}

// runBelowQuorum lets shrink take three nodes below a quorum of two, and then adds two nodes with
// empty disks.
func runBelowQuorum(t *testing.T, shrink, verify func(f *fleet)) {
	t.Helper()
	runFleet(t, 20, func(f *fleet) {
		f.quorum = owner.Quorum{Size: 2}
		f.announce()
		f.writeFor(time.Minute)

		shrink(f)

		f.startNode("d", time.Now().Add(leadTime))
		f.startNode("e", time.Now().Add(leadTime+10*time.Millisecond))
	}, verify)
}

// leaveTogether shuts down b, and c after gap.
func (f *fleet) leaveTogether(gap time.Duration) {
	until := time.Now().Add(leadTime).Round(0)
	f.members["b"] = owner.Member{Name: "b", Until: until}
	f.members["c"] = owner.Member{Name: "c", Until: until.Add(gap)}
	f.announce()

	f.writeFor(leadTime)
	f.stopNode("b")
	time.Sleep(time.Until(until.Add(gap)))
	f.stopNode("c")
}

func TestPositionsSurviveBelowTheQuorum(t *testing.T) {
	run := func(name string, shrink func(f *fleet)) {
		t.Run(name, func(t *testing.T) { runBelowQuorum(t, shrink, (*fleet).checkExactlyOnce) })
	}

	for _, gap := range []time.Duration{0, 5 * time.Millisecond, 80 * time.Millisecond, 10 * time.Second} {
		run("leaves apart by "+gap.String(), func(f *fleet) { f.leaveTogether(gap) })
	}
	run("for an hour", func(f *fleet) {
		f.leaveTogether(0)
		time.Sleep(time.Hour)
	})
	run("until the timeout", func(f *fleet) {
		f.quorum.Timeout = 10 * time.Second
		f.leaveTogether(0)
		f.writeFor(20 * time.Second)
	})
	run("the last node is replaced", func(f *fleet) {
		f.quorum.Size = 3
		f.leaveTogether(0)
		f.startNode("x", time.Now().Add(leadTime))
		f.leave("a")
	})
	run("the last node restarts", func(f *fleet) {
		f.leaveTogether(0)
		f.disks = map[string]vfs.FS{"a": f.nodes["a"].source.conf.Disk}
		f.leave("a")
		f.startNode("a", time.Now())
	})
	run("no log is listed meanwhile", func(f *fleet) {
		f.leaveTogether(0)
		a := f.nodes["a"]
		a.source.updateTargets(f.t, a.set)
		time.Sleep(10 * time.Minute)
		time.AfterFunc(2*leadTime, func() { _ = a.source.Update(a.set) })
	})
}

func TestCheckpointsSurviveCrashOfOwnerAndSuccessor(t *testing.T) {
	runBelowQuorum(t, func(f *fleet) {
		time.Sleep(10 * time.Second) // the checkpoints now cover all lines

		f.mu.Lock()
		f.nodes["c"].dead = true
		f.mu.Unlock()
		f.kill("b")
		f.kill("c")
	}, (*fleet).checkExactlyOnce)
}

func TestRestartOfAllNodesRepeatsNoLine(t *testing.T) {
	runFleet(t, 20, func(f *fleet) {
		until := time.Now().Add(time.Minute).Round(0)
		for name := range f.members {
			f.members[name] = owner.Member{Name: name, Until: until}
		}
		f.announce()
		f.writeFor(time.Minute + 200*time.Millisecond)

		f.disks = map[string]vfs.FS{"b": f.nodes["b"].source.conf.Disk}
		for name := range f.members {
			f.stopNode(name)
		}
		clear(f.members)
		f.startNode("b", time.Now())
	}, (*fleet).checkExactlyOnce)
}

// The containers write before the first start, and between the two processes, which list them only then.
func TestFromEndAppliesOnlyAtTheFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubefake.NewKubelet()
		sink := &recordingSink{}
		disk := vfs.NewMem()
		run := func(targets ...telemetry.Target) {
			time.Sleep(time.Minute)
			set := Settings{API: &rest.Config{Host: "http://api", Transport: api}, Next: sink, View: cell.New(owner.Alone("a")), FromEnd: true}
			set.Targets, _ = Targets(targets, "job")
			s, err := New(Config{Settings: set, Self: "a", Disk: disk, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := s.Run(ctx); err != nil {
				t.Fatal(err)
			}
		}

		c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
		c.Start()
		c.Write("old")
		run()
		c.Write("new")
		run(targetOf(c))
		sink.expect(t, "new")
	})
}
