package sim

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A historyRun is a History in progress.
type historyRun struct {
	*World
	settled time.Duration   // when the cluster was last settled
	woken   time.Duration   // when the last pause ends
	owners  []string        // of each key when the cluster was last settled
	changed map[string]bool // nodes that a step has affected since
	actions map[Action]bool // performed since
}

// Play plays h and returns an error for the first property that it violates:
//
//   - settled: all nodes name the same owner of each key, which serves each
//     slot once, except for temporary false deaths on a degraded network;
//   - only starts and leaves, on a healthy network: no slot missed, none doubled;
//   - crashes and pauses, on a healthy network: only the slots that a fault explains,
//     and a resumed node serves no slot from before it resumed;
//   - one crash: no gap longer than the interval and five seconds;
//   - no partition or pause: Views differ for ten seconds at most;
//   - keys move only from or to nodes that a step has affected.
func Play(h History) error { return playInto(h, nil) }

// Transcript plays h and returns its steps, the stages of the nodes, and the slots that were not
// served exactly once and on time.
func Transcript(h History) string {
	var b strings.Builder
	b.WriteString(strings.SplitAfterN(h.String(), "\n", 2)[0])
	if err := playInto(h, &b); err != nil {
		fmt.Fprintln(&b, err)
	}
	return b.String()
}

// playInto plays h, and writes to transcript unless that is nil.
func playInto(h History, transcript *strings.Builder) error {
	p := &historyRun{World: New(h.Config)}
	for i := range h.Nodes {
		p.Start(fmt.Sprintf("node-%d", i))
		p.Run(time.Second)
	}
	p.Run(settleTime + 10*time.Second)

	p.owners = p.Owners()
	if p.owners == nil {
		return fmt.Errorf("not settled at the start")
	}
	p.markSettled()

	if transcript != nil {
		p.trace = func(text string) { fmt.Fprintf(transcript, "%-9s %s\n", p.Now().Round(time.Millisecond), text) }
	}

	for i, s := range h.Steps {
		p.traceEvent(s.String())
		p.applyStep(s)
		if s.Do != Settle {
			continue
		}

		p.listSlots()
		if err := p.checkProperties(); err != nil {
			return fmt.Errorf("step %d, at %s: %w", i+1, p.Now(), err)
		}
	}
	return nil
}

// listSlots traces every slot that was not served exactly once and on time since the cluster was
// settled.
func (r *historyRun) listSlots() {
	if r.trace == nil {
		return
	}

	end := r.Now() - r.cfg.Interval
	for i := range r.keys {
		for s := range r.slotsBetween(i, r.settled, end) {
			if got := r.findSlotRecord(i, s); got.count != 1 || got.at[0].Sub(s) > tickEvery+r.cfg.Skew {
				r.trace(r.describeSlot(i, s))
			}
		}
	}

	r.trace(r.Tally(r.settled, end).String())
}

// maxSplit is how long the nodes' Views may differ.
const maxSplit = 10 * time.Second

// markSettled starts a new period for checkProperties.
func (r *historyRun) markSettled() {
	r.settled = r.Now() - r.cfg.Interval
	r.changed = map[string]bool{}
	r.actions = map[Action]bool{}
	r.Split()
}

func (r *historyRun) applyStep(s Step) {
	n := r.Node(s.Node)
	runs := n != nil && n.isRunning()

	switch s.Do {
	case Wait:
		r.Run(s.For)
		return
	case Settle:
		r.Cut(nil)
		r.Run(max(r.woken-r.Now(), 0) + settleTime + 5*r.cfg.Delay)
		return
	case Heal:
		r.Cut(nil)
		return
	case Cut, Mute:
		r.partitionNetwork(s)
		return
	case Start:
		if n != nil && n.alive {
			return
		}
		delete(r.offline, s.Node)
		r.Start(s.Node)
	case Usurp:
		host := "other-" + s.Node
		other := r.Node(host)
		isHostInUse := other != nil && other.alive
		if isHostInUse || !runs {
			return
		}
		r.StartAs(s.Node, host)
	default:
		if !runs || r.countRunning() < 3 {
			return
		}
		r.stopNode(s, n)
	}

	r.actions[s.Do] = true
	r.changed[s.Node] = true
}

// stopNode applies a Leave, Kill, Vanish or Pause step to n.
func (r *historyRun) stopNode(s Step, n *Node) {
	switch s.Do {
	case Leave:
		n.Leave()
	case Kill:
		n.Kill()
	case Vanish:
		n.Vanish()
	case Pause:
		n.Pause(s.For)
		r.woken = max(r.woken, r.Now()+s.For)
	}
}

// partitionNetwork applies a Cut or Mute step, which may affect any node.
func (r *historyRun) partitionNetwork(s Step) {
	some := map[string]bool{}
	for host := range strings.SplitSeq(s.Node, ",") {
		some[host] = true
	}

	r.Cut(func(a, b string) bool {
		isLostDirection := s.Do == Cut || some[a]
		return some[a] != some[b] && isLostDirection
	})
	r.actions[s.Do] = true
}

func (r *historyRun) countRunning() int {
	count := 0
	for _, n := range r.nodes {
		if n.isRunning() && n.roster.Stage() != roster.Leaving {
			count++
		}
	}
	return count
}

// awaitOwners returns Owners. On a degraded network a node may be falsely declared dead at any
// moment, so it then waits up to maxSplit for agreement.
func (r *historyRun) awaitOwners() []string {
	owners := r.Owners()
	end := r.Now() + maxSplit
	for owners == nil && !r.isNetworkHealthy() && r.Now() < end {
		r.Run(tickEvery)
		owners = r.Owners()
	}
	return owners
}

// checkProperties checks the period since the cluster was last settled.
func (r *historyRun) checkProperties() error {
	before := r.owners
	owners := r.awaitOwners()
	if owners == nil {
		return fmt.Errorf("not settled: %s", r.describeStages())
	}
	r.owners = owners

	all := r.Tally(r.settled, r.Now()-r.cfg.Interval)
	last := r.Tally(r.Now()-2*r.cfg.Interval, r.Now()-r.cfg.Interval/2)
	split := r.Split()
	moved := r.findNeedlessMove(before, owners)

	isHealthy := r.isNetworkHealthy()
	planned := !r.hasAnyAction(Kill, Vanish, Pause, Cut, Mute)
	crash := r.hasAnyAction(Kill, Vanish) && !r.hasAnyAction(Pause, Cut, Mute)
	isSingleCrash := crash && len(r.changed) == 1
	mustAgree := planned || crash

	violation := ""
	if isHealthy && !r.hasAnyAction(Cut, Mute) {
		violation = cmp.Or(r.FindUnexplainedSlot(r.settled, r.Now()-r.cfg.Interval), r.FindStaleSlot(r.settled))
	}

	switch {
	case last.Missed > 0, isHealthy && last.Doubled > 0:
		return fmt.Errorf("settled, and: %s", last)
	case isHealthy && planned && all.Missed+all.Doubled > 0:
		return fmt.Errorf("only planned changes, and: %s", all)
	case isHealthy && isSingleCrash && all.Hole > r.cfg.Interval+5*time.Second+2*r.cfg.Skew:
		return fmt.Errorf("one crash, and: %s", all)
	case mustAgree && split > maxSplit:
		return fmt.Errorf("the Views differed for %s", split)
	case violation != "":
		return errors.New(violation)
	case moved != "":
		return fmt.Errorf("moved without need: %s", moved)
	}

	r.markSettled()
	return nil
}

// findNeedlessMove describes a key that moved between two unaffected nodes, or returns "".
func (r *historyRun) findNeedlessMove(before, after []string) string {
	for i := range before {
		if before[i] != after[i] && !r.changed[before[i]] && !r.changed[after[i]] {
			return fmt.Sprintf("key %d from %s to %s", i, before[i], after[i])
		}
	}
	return ""
}

func (r *historyRun) hasAnyAction(actions ...Action) bool {
	for _, d := range actions {
		if r.actions[d] {
			return true
		}
	}
	return false
}

// isNetworkHealthy reports whether delay, loss and skew are low enough for planned changes to be
// lossless.
func (r *historyRun) isNetworkHealthy() bool {
	return r.cfg.Delay <= 200*time.Millisecond && r.cfg.Loss <= 0.01 && r.cfg.Skew <= 50*time.Millisecond
}

// describeStages lists the stage and digest of each live node.
func (w *World) describeStages() string {
	var list []string
	for _, n := range w.Alive() {
		digest := n.roster.Digest(n.clock())
		list = append(list, fmt.Sprintf("%s on %s %s %x", n.Name, n.Host, n.roster.Stage(), digest>>48))
	}
	return strings.Join(list, ", ")
}
