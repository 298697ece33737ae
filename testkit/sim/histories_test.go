package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/script"
)

// playOrShrink plays h. If h violates a property, it returns the shrunk history with its error.
func playOrShrink(h History) string {
	if Play(h) == nil {
		return ""
	}
	minimal := Shrink(h, func(h History) bool { return Play(h) != nil })
	return fmt.Sprintf("%s\n%s", Play(minimal), minimal)
}

func TestPropertiesHoldInRandomHistories(t *testing.T) {
	forEachSeed(t, 150, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Keys = 40
		return playOrShrink(RandomHistory(c, 3+int(seed%5), 12))
	}, 1571, 1981) // shrunk in testdata/slept.txt and testdata/gap.txt
}

// With high delay and loss, false deaths are corrected, effective times are postponed, and the
// Views converge.
func TestDegradedNetworkConverges(t *testing.T) {
	forEachSeed(t, 40, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Keys = 40
		c.Delay = 2 * time.Second
		c.Loss = 0.05
		h := RandomHistory(c, 3+int(seed%5), 8)
		h.Steps = slices.DeleteFunc(h.Steps, func(s Step) bool { return s.Do == Cut || s.Do == Mute })
		return playOrShrink(h)
	})
}

// The transcripts in testdata list the result slot by slot.
func TestStoredHistories(t *testing.T) {
	script.Run(t, "testdata/*.txt", func(t *testing.T) func(script.Command) string {
		return func(c script.Command) string {
			h, err := ParseHistory(c.Input)
			if err != nil || c.Words[0] != "play" {
				t.Fatalf("%v: %v", c.Words, err)
			}
			return Transcript(h)
		}
	})
}

func TestAHistoryIsReadBack(t *testing.T) {
	h := RandomHistory(healthyConfig(7), 5, 20)
	got, err := ParseHistory("# a comment\n" + h.String())
	if err != nil || got.String() != h.String() {
		t.Errorf("%v: read\n%s, want\n%s", err, got, h)
	}
	for _, bad := range []string{"seed x", "", "seed 1 nodes 3 delay 1s loss 0 skew 0s keys 1 interval 1s\nfly node-1"} {
		if h, err := ParseHistory(bad); err == nil {
			t.Errorf("%q was read as %s", bad, h)
		}
	}
}

func TestShrinkKeepsFailingSteps(t *testing.T) {
	h := RandomHistory(healthyConfig(3), 4, 30)
	fails := func(h History) bool {
		kills := 0
		for _, s := range h.Steps {
			if s.Do == Kill {
				kills++
			}
		}
		return kills >= 2
	}
	h.Steps = append(h.Steps, Step{Do: Kill, Node: "node-1"}, Step{Do: Kill, Node: "node-2"})
	minimal := Shrink(h, fails)
	if len(minimal.Steps) != 2 || !fails(minimal) {
		t.Errorf("shrunk to\n%s", minimal)
	}
}
