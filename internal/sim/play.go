package sim

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// A historyRun is a History on its way.
type historyRun struct {
	*World
	settled time.Duration   // when the cluster was last settled
	woken   time.Duration   // when the last pause ends
	owners  []string        // of each key, then
	changed map[string]bool // nodes to which something happened since
	actions map[Action]bool // that were done since
}

// Play plays h and returns the first law that it breaks, or nil:
//
//   - settled: all nodes name the same owner of each key, which serves each
//     slot once, in storms but for false deaths, which heal;
//   - only starts and leaves, in calm weather: no slot missed, none doubled;
//   - crashes and pauses, in calm weather: none but those that Blame excuses,
//     and a woken node serves nothing of before it woke;
//   - one crash: no hole longer than the interval and five seconds;
//   - no partition or pause: not seen as two clusters for over ten seconds;
//   - only keys of or to nodes to which something happened move.
func Play(h History) error { return playInto(h, nil) }

// Transcript returns what becomes of h: its steps, the stages of the nodes, and
// at the end the slots that were not served once and in time.
func Transcript(h History) string {
	var b strings.Builder
	b.WriteString(strings.SplitAfterN(h.String(), "\n", 2)[0])
	if err := playInto(h, &b); err != nil {
		fmt.Fprintln(&b, err)
	}
	return b.String()
}

// playInto plays h and writes it down if there is a transcript.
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

// listSlots notes every slot that was not served once and in time since the
// cluster was settled.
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

// maxSplit is how long a cluster may be seen as two.
const maxSplit = 10 * time.Second

// markSettled takes note of a settled cluster.
func (p *historyRun) markSettled() {
	p.settled = p.Now() - p.cfg.Interval
	p.changed, p.actions = map[string]bool{}, map[Action]bool{}
	p.Split()
}

// applyStep lets s happen.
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

// stopNode stops n in the way that s says.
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

// partitionNetwork cuts the network. Everybody may be touched by it.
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

// awaitOwners returns Owners. In a storm nodes are found dead by mistake at any
// moment, the present one too: then it lets the time pass that healing may take.
func (p *historyRun) awaitOwners() []string {
	owners := p.Owners()
	for end := p.Now() + maxSplit; owners == nil && !p.isNetworkHealthy() && p.Now() < end; owners = p.Owners() {
		p.Run(tickEvery)
	}
	return owners
}

// checkProperties checks the laws since the cluster was last settled.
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
		violation = cmp.Or(p.Blame(p.settled, p.Now()-p.cfg.Interval), p.Stale(p.settled))
	}
	switch {
	case last.Missed > 0, p.isNetworkHealthy() && last.Doubled > 0:
		return fmt.Errorf("settled, and: %s", last)
	case p.isNetworkHealthy() && planned && all.Missed+all.Doubled > 0:
		return fmt.Errorf("only planned changes, and: %s", all)
	case p.isNetworkHealthy() && crash && len(p.changed) == 1 && all.Hole > p.cfg.Interval+5*time.Second+2*p.cfg.Skew:
		return fmt.Errorf("one crash, and: %s", all)
	case (planned || crash) && split > maxSplit:
		return fmt.Errorf("seen as two clusters for %s", split)
	case violation != "":
		return errors.New(violation)
	case moved != "":
		return fmt.Errorf("moved without need: %s", moved)
	}
	p.markSettled()
	return nil
}

// findNeedlessMove names keys that moved between nodes to which nothing happened.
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

// isNetworkHealthy reports whether the weather is such that planned changes lose nothing.
func (p *historyRun) isNetworkHealthy() bool {
	return p.cfg.Delay <= 200*time.Millisecond && p.cfg.Loss <= 0.01 && p.cfg.Skew <= 50*time.Millisecond
}

// describeStages returns how far each running node is.
func (w *World) describeStages() string {
	var list []string
	for _, n := range w.Alive() {
		list = append(list, fmt.Sprintf("%s on %s %s %x", n.Name, n.Host, n.roster.Stage(), n.roster.Digest(n.clock())>>48))
	}
	return strings.Join(list, ", ")
}
