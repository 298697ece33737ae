package poll

import (
	"testing"
	"testing/synctest"
	"time"
)

// A slow computation runs rarely, and other callers do not wait for it.
func TestStaleValueIsServedDuringSlowRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Cached[int]
		computed := 0
		get := func() (result int, waited time.Duration) {
			began := time.Now()
			result = m.GetThrottled(began, time.Second, func() int {
				time.Sleep(3 * time.Second)
				computed++
				return computed
			})
			return result, time.Since(began)
		}
		get()
		time.Sleep(ThrottleFactor * 2 * time.Second)
		if n, waited := get(); n != 1 || waited != 0 {
			t.Errorf("with a valid cached value, got %d after %s", n, waited)
		}
		time.Sleep(ThrottleFactor * time.Second)
		go get()
		synctest.Wait()
		if n, waited := get(); n != 1 || waited != 0 {
			t.Errorf("during the refresh, got %d after %s", n, waited)
		}
		time.Sleep(4 * time.Second)
		if n, _ := get(); n != 2 {
			t.Errorf("after the refresh, got %d", n)
		}
	})
}

func TestCacheSurvivesAPanicAndAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v Cached[int]
		get := func(result int, took time.Duration) int {
			time.Sleep(2 * time.Second)
			return v.GetThrottled(time.Now(), time.Second, func() int {
				time.Sleep(took)
				return 6 / result
			})
		}

		func() {
			defer func() { _ = recover() }()
			get(0, 0)
		}()
		get(1, 0)
		get(2, time.Minute)
		if got := get(3, 0); got != 2 {
			t.Errorf("got %d; want the new value 2", got)
		}
	})
}
