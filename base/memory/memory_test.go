package memory_test

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

const mib = 1 << 20

func TestRequestsAreServedWhenNewSeriesAreRejected(t *testing.T) {
	a, heap := memorytest.NewAccount(100 * mib)
	heap.SetLive(50 * mib)
	if err := a.AdmitSeries(4 * mib); err != nil {
		t.Fatal(err)
	}
	if err := a.AdmitSeries(20 * mib); err == nil || !strings.Contains(err.Error(), "needs about 20 MiB, and this node has 1024 KiB free") {
		t.Errorf("beyond the share of state: %v", err)
	}
	first, second := a.ReserveForRequest(), a.ReserveForRequest()
	if err := first.Grow(25 * mib); err != nil {
		t.Errorf("a request within the share of reservations: %v", err)
	}
	if err := second.Grow(2 * mib); !memory.IsExhausted(err) {
		t.Errorf("a request beyond it: %v", err)
	}
	first.Release()
	if err := second.Grow(2 * mib); err != nil {
		t.Errorf("after the release: %v", err)
	}
	if r := a.LoadRejections(); r.Requests != 1 || r.Series != 1 || !r.AreRecent() {
		t.Errorf("rejections: %+v", r)
	}
}

func TestCollectionReplacesTheCharges(t *testing.T) {
	a, heap := memorytest.NewAccount(100 * mib)
	if a.Charge(50*mib) != nil || a.Charge(50*mib) == nil {
		t.Fatal("exactly one charge of 50 MiB must fit")
	}
	heap.SetLive(mib)
	if a.Check(50*mib) != nil || a.Charge(50*mib) != nil {
		t.Error("the memory is not free after a collection and a check")
	}
}

func TestRequestThatCanNeverFitIsTooLarge(t *testing.T) {
	a, _ := memorytest.NewAccount(100 * mib)
	r := a.ReserveForRequest()
	if err := r.Grow(40 * mib); err != nil {
		t.Fatal(err)
	}
	if err := r.Grow(11 * mib); !memory.IsTooLarge(err) || memory.IsExhausted(err) {
		t.Errorf("got %v", err)
	}
}

func TestRequestsAreBoundedUnderAnyLimit(t *testing.T) {
	a, _ := memorytest.NewAccount(1 << 40)
	alone := a.ReserveForRequest()
	if err := alone.Grow(500 * mib); err != nil {
		t.Errorf("a single request: %v", err)
	}
	alone.Release()
	admitted := 0
	for range 100 {
		if r := a.ReserveForRequest(); r.Grow(10*mib) == nil {
			admitted++
		}
	}
	if admitted != 25 {
		t.Errorf("%d requests of 10 MiB run at once; want 25", admitted)
	}
}

func TestScrapesLowerTheLimitOfTheRuntime(t *testing.T) {
	a, heap := memorytest.NewAccount(100 * mib)
	r := a.ReserveForScrape()
	r.Force(33 * mib)
	during := heap.Limit.Load()
	r.Release()
	if during != 68*mib || heap.Limit.Load() != 100*mib {
		t.Errorf("the limit is %d during the scrape, and %d after it", during, heap.Limit.Load())
	}
}

func TestRejectionsForceOneCollectionPerSecondAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, heap := memorytest.NewAccount(100 * mib)
		heap.SetLive(90 * mib)
		for range 30 {
			_ = a.AdmitSeries(mib)
			time.Sleep(100 * time.Millisecond)
		}
		if n := heap.Collections.Load(); n != 3 {
			t.Errorf("%d collections in 3 s", n)
		}
		time.Sleep(2 * time.Minute)
		if a.LoadRejections().AreRecent() {
			t.Error("the rejections still count as recent")
		}
	})
}

func TestBudgetFollowsTheRealHeap(t *testing.T) {
	b := memory.NewBudget(memory.Config{Limit: 200 * mib})
	state := make([]byte, 100*mib)
	runtime.GC()
	if free := b.CountFree(); free > 30*mib {
		t.Errorf("%d bytes are free beside the state", free)
	}
	runtime.KeepAlive(state)
	if err := b.NewAccount().Charge(100 * mib); err != nil {
		t.Errorf("the state is garbage now: %v", err)
	}
}

func TestReadAllReservesMemoryAsBytesArrive(t *testing.T) {
	for _, size := range []int{0, 1, 16 << 10, 100_000, 3 * mib} {
		for _, announced := range []int64{-1, int64(size), int64(size / 2), 1 << 40} {
			a, _ := memorytest.NewAccount(100 * mib)
			r, want := a.ReserveForRequest(), bytes.Repeat([]byte{'x'}, size)
			got, err := r.ReadAll(iotest.HalfReader(bytes.NewReader(want)), announced)
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%d bytes, %d announced: got %d, %v", size, announced, len(got), err)
			}
			if a.Check(65*mib-cap(got)) != nil || a.Check(65*mib-cap(got)+1) == nil {
				t.Errorf("%d bytes, %d announced: the reservation is not the capacity %d", size, announced, cap(got))
			}
		}
	}
	a, _ := memorytest.NewAccount(mib)
	r := a.ReserveForRequest()
	if _, err := r.ReadAll(bytes.NewReader(make([]byte, mib)), -1); !memory.IsTooLarge(err) {
		t.Errorf("a body as large as the limit: %v", err)
	}
}

func TestAllocationWaitsUntilGarbageIsCollected(t *testing.T) {
	f := func(garbage int64, bytes int, want int64) {
		t.Helper()
		account, heap := memorytest.NewAccount(100 << 20)
		heap.SetLive(40 << 20)
		heap.Garbage.Store(garbage)
		r := account.ReserveForRequest()
		if err := r.Grow(bytes); err != nil || heap.Collections.Load() != want {
			t.Errorf("%d bytes beside %d of garbage: %v, after %d collections; want %d", bytes, garbage, err, heap.Collections.Load(), want)
		}
	}
	f(40<<20, 20<<20, 0)
	f(40<<20, 21<<20, 1)
	f(70<<20, 1, 1)
}

func TestSmallTargetsAreScrapedWhileListenersAreOverloaded(t *testing.T) {
	a, heap := memorytest.NewAccount(100 * mib)
	heap.SetLive(66 * mib)
	request, page := a.ReserveForRequest(), a.ReserveForScrape()
	request.Force(20 * mib)
	if a.AdmitSeries(100) == nil || a.ChargeTarget(100, mib) == nil || page.Grow(mib) == nil {
		t.Error("a pushed series or a large page is admitted")
	}
	if err := errors.Join(page.Grow(100_000), a.ChargeTarget(100_000, 50_000)); err != nil {
		t.Errorf("a small page: %v", err)
	}
	heap.SetLive(76 * mib)
	if a.ChargeTarget(mib, 50_000) == nil {
		t.Error("small targets have no limit")
	}
}

func TestFreePagesAreReturnedForAMappedPage(t *testing.T) {
	a, heap := memorytest.NewAccount(100 * mib)
	heap.Free.Store(90 * mib)
	request, page := a.ReserveForRequest(), a.ReserveForScrape()
	if err := request.Grow(20 * mib); err != nil || heap.Collections.Load() != 0 {
		t.Errorf("a request, which can use them: %v, %d collections", err, heap.Collections.Load())
	}
	if err := page.Grow(20 * mib); err != nil || heap.Collections.Load() != 1 {
		t.Errorf("a page: %v, %d collections", err, heap.Collections.Load())
	}
}

func TestPushedSeriesLeaveRoomForTheirScrape(t *testing.T) {
	a, heap := memorytest.NewAccount(100 * mib)
	heap.SetLive(10 * mib)
	served := a.ReserveForFlush()
	for range 10_000 {
		_ = served.AdmitSeries(20<<10, 20<<10)
	}
	if message := a.LoadRejections().Message; !strings.Contains(message, "needs about 20 KiB") {
		t.Errorf("the message is not about one series: %s", message)
	}
	if n := a.LoadRejections().Series; n < 8000 || n > 9000 {
		t.Errorf("%d series are rejected; want all but about 40 MiB", n)
	}
	if err := a.ChargeTarget(25*mib, mib); err != nil {
		t.Error(err)
	}
}
