package deliver

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A failingSignal fails every request until healthy is set.
type failingSignal struct {
	Signal
	healthy atomic.Bool
}

func (*failingSignal) Open(queue.Record) (int, error) { return 1, nil }

func (f *failingSignal) Post(context.Context, []queue.Record, Try) Answer {
	if f.healthy.Load() {
		return Answer{Outcome: Taken}
	}
	return Answer{Outcome: Failed, Unheard: true}
}

// After a failed disk write, a record is not safe until it is written or delivered.
func TestRecordsAreSafeOnceOnDiskOrDelivered(t *testing.T) {
	for _, name := range []string{"the disk", "the receiver"} {
		synctest.Test(t, func(t *testing.T) {
			disk, receiver := vfs.NewMem(), &failingSignal{}
			e := New(Config{URL: "http://a", Root: "log", FS: disk, Log: slog.New(slog.DiscardHandler), Items: "lines"}, receiver, Settings{Capacity: 9, MaxItems: 9, MinBackoff: time.Second, MaxBackoff: time.Second})
			ctx, cancel := context.WithCancel(t.Context())
			if e.Open(ctx) == nil {
				t.Fatal("the queue is not open")
			}
			done := make(chan struct{})
			go func() { defer close(done); e.Run(ctx) }()
			add := func(want bool) {
				t.Helper()
				if err := e.Append(queue.Record{Lanes: 1, Items: 1}); err != nil {
					t.Fatal(err)
				}
				if got := e.Kept(e.End()); got != want {
					t.Errorf("%s: safe: %v; want %v", name, got, want)
				}
			}
			add(true)
			disk.Intercept(func(op vfs.Op) error {
				if op.Kind == vfs.Write && strings.HasSuffix(op.Name, ".log") {
					return errors.New("no space left")
				}
				return nil
			})
			add(false)
			time.Sleep(time.Minute)
			if e.Kept(e.End()) {
				t.Errorf("%s: safe after a minute in memory", name)
			}
			if name == "the disk" {
				disk.Intercept(nil)
			} else {
				receiver.healthy.Store(true)
			}
			time.Sleep(5 * time.Second)
			if !e.Kept(e.End()) {
				t.Errorf("%s has the record, but Kept returns false", name)
			}
			cancel()
			<-done
			e.Close()
		})
	}
}
