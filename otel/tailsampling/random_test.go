package tailsampling

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/otel/loadbalance"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Nodes leave, return, restart, reload and borrow keys, several times within one decision_wait.
func TestRandomPlannedChangesSplitNoTrace(t *testing.T) {
	for range testenv.Pick(3, 100) {
		seed := rand.Uint64()
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			forEachMode(t, func(t *testing.T, a arguments) { playHistory(t, a, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

const (
	step        = 100 * time.Millisecond
	tracedSteps = 600 // each begins a trace
)

// spanSteps has the steps from the beginning of a trace to its spans. The last span is late.
var spanSteps = []int{0, 20, 45, 80, 400}

func playHistory(t *testing.T, a arguments, r *rand.Rand) {
	names := []string{"a", "b", "c", "d"}
	c := newCluster(t, a, owner.Member{Name: "a"}, owner.Member{Name: "b"}, owner.Member{Name: "c"}, owner.Member{Name: "d"})
	defer c.stopAll()
	var want []string
	for now := range tracedSteps + slices.Max(spanSteps) {
		if r.IntN(20) == 0 {
			c.changeNode(names[r.IntN(len(names))], r)
		}
		if r.IntN(200) == 0 {
			c.lendKeys(names[r.IntN(len(names))], r)
		}
		for i, steps := range spanSteps {
			trace := now - steps
			if trace < 0 || trace >= tracedSteps {
				continue
			}
			name, errorAt := fmt.Sprint(trace, " ", i), trace%5
			if errorAt < len(spanSteps)-1 {
				if i == errorAt {
					name += "!"
				}
				want = append(want, name)
			}
			c.routeSpans(c.findReceiver(trace, time.Duration(r.IntN(steps+1))*step), trace, name)
		}
		synctest.Sleep(step)
	}
	time.Sleep(4 * decisionWait)
	c.requireReceived(want...)
	c.requireNoTraces()
}

// findReceiver returns the owner of a trace at the start of a span, if that node still runs.
func (c *cluster) findReceiver(trace int, age time.Duration) string {
	view, key := c.view, loadbalance.TraceKey(makeTraceID(trace))
	if m, ok := view.Owner(key, time.Now().Add(-age)); ok && c.getNode(m.Name) != nil {
		return m.Name
	}
	m, _ := view.Owner(key, time.Now())
	return m.Name
}

// changeNode announces the next change of a node, or stops or reloads its process. One of the
// nodes always serves.
func (c *cluster) changeNode(name string, r *rand.Rand) {
	members, now := slices.Clone(c.view.Members()), time.Now()
	effective := now.Add(time.Duration(1000+r.IntN(1000)) * time.Millisecond)
	var last *owner.Member
	staying := 0
	for i, m := range members {
		if m.Name == name {
			last = &members[i]
		} else if m.Serves(now) && m.Until.IsZero() {
			staying++
		}
	}
	switch isRunning := c.getNode(name) != nil; {
	case isRunning && r.IntN(4) == 0:
		c.reload(name, nil)
	case last.Until.IsZero() && last.Serves(now) && staying > 0:
		last.Until = effective
	case last.Until.IsZero() || now.Before(last.Until):
	case isRunning && r.IntN(2) == 0:
		c.stop(name)
	default:
		if !isRunning {
			c.start(name)
		}
		members = append(members, owner.Member{Name: name, From: effective})
	}
	c.setView(c.view.With(members...))
}

// lendKeys announces a hundred loans to a node, for a few seconds.
func (c *cluster) lendKeys(name string, r *rand.Rand) {
	loans, from := c.view.Loans(), time.Now().Add(time.Second)
	until := from.Add(time.Duration(1+r.IntN(15)) * time.Second)
	for range 100 {
		loans = append(loans, owner.Loan{At: owner.Key(r.Uint64()), Holder: name, From: from, Until: until, Since: from})
	}
	c.setView(c.view.WithLoans(loans))
}
