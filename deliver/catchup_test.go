package deliver

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A slowSignal accepts each request after a second. A record has one item, and its payload is the series.
type slowSignal struct{ Signal }

func (slowSignal) Open(queue.Record) (int, error) { return 1, nil }

func (slowSignal) Post(context.Context, []queue.Record, Try) Answer {
	time.Sleep(time.Second)
	return Answer{Outcome: Taken}
}

func (slowSignal) ListRuns(list []Run, rec queue.Record) ([]Run, error) {
	return append(list, Run{Series: uint64(rec.Payload[0]), Weight: 1}), nil
}

func (slowSignal) Split(queue.Record, []int, int) ([]queue.Record, error) {
	return nil, errors.New("a record has one series")
}

// A catch-up raises the number of lanes, so every long one reaches such a change.
func TestCatchUpContinuesWhereTheNumberOfLanesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := time.Now().Add(-time.Hour).UnixMilli()
		e := New(Config{
			URL:      "http://a",
			Root:     "log",
			FS:       vfs.NewMem(),
			Log:      slog.New(slog.DiscardHandler),
			Came:     func(queue.Record) int64 { return written },
			Splitter: slowSignal{},
		}, slowSignal{}, Settings{Capacity: 2, MaxItems: 1, MaxSenders: 10})
		if e.Open(t.Context()) == nil {
			t.Fatal("the queue is not open")
		}
		defer e.Close()

		for _, rec := range []queue.Record{{Lanes: 1, Items: 1}, {Lanes: 2, Items: 1}} {
			for series := range byte(50) {
				rec.Payload = []byte{series}
				if err := e.Append(rec); err != nil {
					t.Fatal(err)
				}
			}
		}

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		e.Run(ctx)

		if left := e.Stats().Records; left > 0 {
			t.Errorf("%d records are left", left)
		}
		if n := e.client.load.catchUps.Load(); n != 1 {
			t.Errorf("%d catch-ups have begun; want 1", n)
		}
	})
}
