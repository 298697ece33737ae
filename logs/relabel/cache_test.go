package relabel

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestEndedStreamsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newResultCache(100)
		c.put(newStream("a", "b"), result{})

		for _, want := range []int{1, 1, 0} {
			if n := c.size(); n != want {
				t.Errorf("got %d streams; want %d", n, want)
			}
			synctest.Sleep(5 * time.Minute)
		}
	})
}
