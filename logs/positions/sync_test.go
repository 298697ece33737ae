package positions

import (
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// A syncFixture is a Log whose position is a number of lines, and a model of their queue.
type syncFixture struct {
	*Log
	t              *testing.T
	mem            *vfs.Mem
	queued, synced atomic.Int64 // lines
	fileSyncs      atomic.Int64
	isQueueBroken  atomic.Bool
	duringSync     chan func() // runs once, after the queue has noted its end
}

// runSyncFixture fails the test if scenario syncs a position ahead of the queue.
func runSyncFixture(t *testing.T, scenario func(f *syncFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &syncFixture{t: t, mem: vfs.NewMem(), duringSync: make(chan func(), 1)}
		f.Log = NewFileLog(f.mem, "dir")
		f.must(f.Rewrite([]byte{0}))

		f.mem.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Sync {
				f.fileSyncs.Add(1)
				if f.synced.Load() < f.queued.Load() {
					t.Error("a position is synced before its lines")
				}
			}
			return nil
		})

		stop := f.StartSync(t.Context(), f.syncQueue, nil)
		defer stop()
		scenario(f)
	})
}

func (f *syncFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Error(err)
	}
}

func (f *syncFixture) syncQueue() error {
	if f.isQueueBroken.Load() {
		return syscall.EIO
	}

	f.synced.Store(f.queued.Load())
	select {
	case do := <-f.duringSync:
		do()
	default:
	}
	return nil
}

func (f *syncFixture) forwardLine() { f.must(f.Append([]byte{byte(f.queued.Add(1))})) }

// checkPowerCut checks that a power cut leaves the last position.
func (f *syncFixture) checkPowerCut() {
	f.t.Helper()
	synctest.Wait()
	for seed := range uint64(20) {
		records, err := NewFileLog(f.mem.PowerCut(rand.New(rand.NewPCG(seed, 0))), "dir").Read()
		if err != nil || int64(records[len(records)-1][0]) != f.queued.Load() {
			f.t.Fatalf("seed %d: got %v, %v after %d lines", seed, records, err, f.queued.Load())
		}
	}
}

func TestPositionsOfASecondAreSyncedOnce(t *testing.T) {
	runSyncFixture(t, func(f *syncFixture) {
		for range 100 {
			f.forwardLine()
		}
		f.duringSync <- f.forwardLine // last, because a Log has one writer at a time
		time.Sleep(time.Second)
		f.checkPowerCut()

		time.Sleep(time.Hour)
		if n := f.fileSyncs.Load(); n != 1 {
			t.Errorf("%d syncs", n)
		}
	})
}

func TestPositionIsSyncedOnlyOnceTheQueueRecovers(t *testing.T) {
	runSyncFixture(t, func(f *syncFixture) {
		f.isQueueBroken.Store(true)
		f.forwardLine()
		time.Sleep(time.Minute)

		f.isQueueBroken.Store(false)
		time.Sleep(time.Second)
		f.checkPowerCut()
	})
}

func TestRewriteSaveAndCloseSyncTheLinesFirst(t *testing.T) {
	runSyncFixture(t, func(f *syncFixture) {
		f.forwardLine()
		f.must(f.Rewrite([]byte{1}))
		f.checkPowerCut()

		f.forwardLine()
		f.must(f.Close())
		f.checkPowerCut()

		table, err := OpenTable(f.mem, "dir", func() (map[string]int64, error) { return nil, nil })
		f.must(err)
		table.SyncLines = f.syncQueue
		table.Put("shop", f.queued.Add(1))
		f.must(table.Save())
	})
}
