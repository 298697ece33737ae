package sim

import (
	"testing"
	"time"
)

func TestParseHistoryAcceptsEqualDurations(t *testing.T) {
	h, err := ParseHistory("seed 1 nodes 3 delay 1s loss 0 skew 1s keys 10 interval 1s")
	if c := h.Config; err != nil || c.Delay != time.Second || c.Skew != time.Second || c.Interval != time.Second {
		t.Errorf("got %+v, %v; want three durations of 1s", c, err)
	}
}
