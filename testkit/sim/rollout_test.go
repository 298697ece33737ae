package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func withFetchKeys(seed uint64) Config {
	c := healthyConfig(seed)
	c.FetchKeys, c.Keys = true, 40
	c.Interval = []time.Duration{2 * time.Second, 5 * time.Second, 15 * time.Second, time.Minute}[seed%4]
	return c
}

// rollOutLabels changes the labels twice. Each node gets them by a reload or a restart, and
// further nodes join meanwhile.
func (w *World) rollOutLabels(nodes int) {
	random := rand.New(rand.NewPCG(w.cfg.Seed, 3))
	wait := func(atLeast time.Duration) { w.Run(atLeast + time.Duration(random.IntN(100))*100*time.Millisecond) }
	w.startCluster(nodes)
	w.Run(w.cfg.Interval)
	for range 2 {
		w.ChangeLabels()
		w.Run(2 * w.cfg.Interval)
		for _, i := range random.Perm(nodes) {
			switch random.IntN(5) {
			case 0:
				w.Start(nodeName(nodes))
				nodes++
				fallthrough
			case 1, 2:
				wait(0)
				w.Node(nodeName(i)).Reload()
			default:
				w.Node(nodeName(i)).Leave()
				wait(12 * time.Second)
				w.Start(nodeName(i))
				wait(12 * time.Second)
			}
		}
	}
	w.Run(20*time.Second + 3*w.cfg.Interval)
}

func TestRolloutsOfLabelsKeepOneSlotInEachInterval(t *testing.T) {
	forEachSeed(t, 60, func(seed uint64) string {
		w := New(withFetchKeys(seed))
		w.rollOutLabels(3 + int(seed%3))
		if shortest, longest := w.MeasureGaps(); shortest < w.cfg.Interval*3/4 || longest > w.cfg.Interval*5/4+w.cfg.Skew {
			return fmt.Sprintf("slots are %s to %s apart; the interval is %s", shortest, longest, w.cfg.Interval)
		}
		end := w.Now()
		w.Run(3 * w.cfg.Interval)
		for i, e := range w.listEntries(w.rollout.version) {
			slots := w.rollout.slots[i]
			if last := slots[len(slots)-1]; !last.Equal(owner.Slot(e.Key, e.Interval, last)) {
				return fmt.Sprintf("target %d is off the phase of its key long after %s", i, end)
			}
		}
		return w.checkAgreement()
	})
}

// The property above needs both the fetch keys and the announcement of moves.
func TestRolloutsOfLabelsLeaveGapsWithoutFetchKeysOrAnnouncements(t *testing.T) {
	t.Parallel()
	for _, fetchKeys := range []bool{false, true} {
		c := withFetchKeys(1)
		c.FetchKeys = fetchKeys
		w := New(c)
		w.rollout.silent = true
		w.rollOutLabels(5)
		_, longest := w.MeasureGaps()
		if isBounded := longest <= 2*c.Interval; longest <= c.Interval*3/2 || isBounded != fetchKeys {
			t.Errorf("fetch keys %t: the longest gap is %s; the interval is %s", fetchKeys, longest, c.Interval)
		}
	}
}

func TestPropertiesHoldWithFetchKeys(t *testing.T) {
	forEachSeed(t, 50, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Keys, c.FetchKeys = 40, true
		return playOrShrink(RandomHistory(c, 3+int(seed%5), 12))
	})
}
