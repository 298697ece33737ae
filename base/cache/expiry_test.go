package cache

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"
)

func TestUnusedEntriesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		c := New[int, int](1000, 1000).WithExpiry(Period, &mu)
		f := func(pause time.Duration, want int) {
			t.Helper()
			synctest.Sleep(pause)

			mu.Lock()
			defer mu.Unlock()
			if c.Len() != want {
				t.Fatalf("got %d entries; want %d", c.Len(), want)
			}
			c.Get(1)
		}

		for range 2 { // the timer starts again after the cache was empty
			mu.Lock()
			c.Put(1, 0, 0)
			c.Put(2, 0, 0)
			mu.Unlock()

			f(Period, 2)
			f(Period, 1)
			f(Period, 1)
			f(2*Period, 0)
		}
	})
}

func TestTimerDoesNotKeepCacheAlive(t *testing.T) {
	c := New[int, int](10, 10).WithExpiry(Period, new(sync.Mutex))
	c.Put(1, 0, 0)
	ref := weak.Make(c)

	runtime.GC()
	if ref.Value() != nil {
		t.Error("the cache was not collected")
	}
}
