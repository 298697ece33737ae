package volume

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleWindowIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w slidingWindow[string]
		w.add(time.Now(), "a", 1, Amount{Count: 1})
		synctest.Sleep(windowSpan)

		if len(w.buckets) != 0 {
			t.Errorf("%d buckets remain", len(w.buckets))
		}
	})
}
