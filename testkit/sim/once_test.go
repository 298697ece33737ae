package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// During planned changes a task has one owner at every instant, and each of its items is forwarded
// once.
func TestPlannedChangesLeaveEachTaskToOneNode(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 2}, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Keys = 20
		c.Loss = 0
		c.Skew = 0
		w := New(c)
		w.startCluster(3)
		tasks := w.RunTasks()
		w.churnNodes(rand.New(rand.NewPCG(seed, 7)), 10, (*Node).Leave)
		if failure := tasks.CheckSingleOwner(); failure != "" {
			return failure
		}
		return tasks.FindBadLine(1)
	}, 787, 952) // the successor leaves a moment later
}

// Nodes are killed and paused while others join and leave. Once settled, each task has one owner.
// No item is lost, but items forwarded shortly before an interruption may be repeated.
func TestTasksOfKilledAndPausedNodesResume(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 2}, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Keys, c.Loss = 20, 0
		w := New(c)
		w.startCluster(3)
		tasks := w.RunTasks()
		rnd := rand.New(rand.NewPCG(seed, 8))
		w.churnNodes(rnd, 10, func(n *Node) {
			switch rnd.IntN(3) {
			case 0:
				n.Leave()
			case 1:
				tasks.Kill(n)
			default:
				if n.paused {
					return
				}
				n.Pause(drawPause(rnd) / 4)
			}
		})
		tasks.CheckSingleOwner()
		w.Run(20 * time.Second)
		if failure := tasks.CheckSingleOwner(); failure != "" {
			return "settled, and " + failure
		}
		return tasks.FindBadLine(10)
	}, 412, 543)
}

// CheckSingleOwner returns an error text unless each task has had exactly one owner since the previous call.
func (t *Tasks) CheckSingleOwner() string {
	unowned, multiplyOwned := t.unowned, t.multiplyOwned
	t.unowned, t.multiplyOwned = 0, 0
	if unowned+multiplyOwned == 0 {
		return ""
	}
	return fmt.Sprintf("%d times a task had no owner, %d times several nodes had it", unowned, multiplyOwned)
}
