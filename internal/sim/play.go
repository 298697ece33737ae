package sim

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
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
//   - crashes and pauses, on a healthy network: only the slots that Blame allows,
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
	if p.owners = p.Owners(); p.owners == nil {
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
func (p *historyRun) listSlots() {
	if p.trace == nil {
		return
	}
	end := p.Now() - p.cfg.Interval
	for i := range p.keys {
		for s := range p.slotsBetween(i, p.settled, end) {
			if got := p.findSlotRecord(i, s); got.count != 1 || got.at[0].Sub(s) > tickEvery+p.cfg.Skew {
				p.trace(p.describeSlot(i, s))
			}
		}
	}
	p.trace(p.Tally(p.settled, end).String())
}

// maxSplit is how long the nodes' Views may differ.
const maxSplit = 10 * time.Second

// markSettled starts a new period for checkProperties.
func (p *historyRun) markSettled() {
	p.settled = p.Now() - p.cfg.Interval
	p.changed, p.actions = map[string]bool{}, map[Action]bool{}
	p.Split()
}

func (p *historyRun) applyStep(s Step) {
	n := p.Node(s.Node)
	runs := n != nil && n.isRunning()
	switch s.Do {
	case Wait:
		p.Run(s.For)
		return
	case Settle:
		p.Cut(nil)
		p.Run(max(p.woken-p.Now(), 0) + settleTime + 5*p.cfg.Delay)
		return
	case Heal:
		p.Cut(nil)
		return
	case Cut, Mute:
		p.partitionNetwork(s)
		return
	case Start:
		if n != nil && n.alive {
			return
		}
		delete(p.offline, s.Node)
		p.Start(s.Node)
	case Usurp:
		host := "other-" + s.Node
		if o := p.Node(host); o != nil && o.alive || !runs {
			return
		}
		p.StartAs(s.Node, host)
	default:
		if !runs || p.countRunning() < 3 {
			return
		}
		p.stopNode(s, n)
	}
	p.actions[s.Do] = true
	p.changed[s.Node] = true
}

// stopNode applies a Leave, Kill, Vanish or Pause step to n.
func (p *historyRun) stopNode(s Step, n *Node) {
	switch s.Do {
	case Leave:
		n.Leave()
	case Kill:
		n.Kill()
	case Vanish:
		n.Vanish()
	case Pause:
		n.Pause(s.For)
		p.woken = max(p.woken, p.Now()+s.For)
	}
}

// partitionNetwork applies a Cut or Mute step, which may affect any node.
func (p *historyRun) partitionNetwork(s Step) {
	some := map[string]bool{}
	for _, host := range strings.Split(s.Node, ",") {
		some[host] = true
	}
	p.Cut(func(a, b string) bool { return some[a] != some[b] && (s.Do == Cut || some[a]) })
	p.actions[s.Do] = true
}

func (p *historyRun) countRunning() int {
	count := 0
	for _, n := range p.nodes {
		if n.isRunning() && n.roster.Stage() != roster.Leaving {
			count++
		}
	}
	return count
}

// awaitOwners returns Owners. On a degraded network a node may be falsely declared dead at any
// moment, so it then waits up to maxSplit for agreement.
func (p *historyRun) awaitOwners() []string {
	owners := p.Owners()
	for end := p.Now() + maxSplit; owners == nil && !p.isNetworkHealthy() && p.Now() < end; owners = p.Owners() {
		p.Run(tickEvery)
	}
	return owners
}

// checkProperties checks the period since the cluster was last settled.
func (p *historyRun) checkProperties() error {
	before, owners := p.owners, p.awaitOwners()
	if owners == nil {
		return fmt.Errorf("not settled: %s", p.describeStages())
	}
	p.owners = owners
	all, last := p.Tally(p.settled, p.Now()-p.cfg.Interval), p.Tally(p.Now()-2*p.cfg.Interval, p.Now()-p.cfg.Interval/2)
	split := p.Split()
	planned := !p.hasAnyAction(Kill, Vanish, Pause, Cut, Mute)
	crash := p.hasAnyAction(Kill, Vanish) && !p.hasAnyAction(Pause, Cut, Mute)
	moved, violation := p.findNeedlessMove(before, owners), ""
	if p.isNetworkHealthy() && !p.hasAnyAction(Cut, Mute) {
		violation = cmp.Or(p.FindUnexplainedSlot(p.settled, p.Now()-p.cfg.Interval), p.FindStaleSlot(p.settled))
	}
	switch {
	case last.Missed > 0, p.isNetworkHealthy() && last.Doubled > 0:
		return fmt.Errorf("settled, and: %s", last)
	case p.isNetworkHealthy() && planned && all.Missed+all.Doubled > 0:
		return fmt.Errorf("only planned changes, and: %s", all)
	case p.isNetworkHealthy() && crash && len(p.changed) == 1 && all.Hole > p.cfg.Interval+5*time.Second+2*p.cfg.Skew:
		return fmt.Errorf("one crash, and: %s", all)
	case (planned || crash) && split > maxSplit:
		return fmt.Errorf("the Views differed for %s", split)
	case violation != "":
		return errors.New(violation)
	case moved != "":
		return fmt.Errorf("moved without need: %s", moved)
	}
	p.markSettled()
	return nil
}

// findNeedlessMove describes a key that moved between two unaffected nodes, or returns "".
func (p *historyRun) findNeedlessMove(before, after []string) string {
	for i := range before {
		if before[i] != after[i] && !p.changed[before[i]] && !p.changed[after[i]] {
			return fmt.Sprintf("key %d from %s to %s", i, before[i], after[i])
		}
	}
	return ""
}

func (p *historyRun) hasAnyAction(actions ...Action) bool {
	for _, d := range actions {
		if p.actions[d] {
			return true
		}
	}
	return false
}

// isNetworkHealthy reports whether delay, loss and skew are low enough for planned changes to be
// lossless.
func (p *historyRun) isNetworkHealthy() bool {
	return p.cfg.Delay <= 200*time.Millisecond && p.cfg.Loss <= 0.01 && p.cfg.Skew <= 50*time.Millisecond
}

// describeStages lists the stage and digest of each live node.
func (w *World) describeStages() string {
	var list []string
	for _, n := range w.Alive() {
		list = append(list, fmt.Sprintf("%s on %s %s %x", n.Name, n.Host, n.roster.Stage(), n.roster.Digest(n.clock())>>48))
	}
	return strings.Join(list, ", ")
}
