package remotewrite

import (
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/receivers"
)

// countLost plays a history against a model of Prometheus. It returns the samples that count as lost, and
// those that the receiver lacks although it would have accepted them.
func countLost(t *testing.T, edit func(*Config), play func(*history)) (counted int64, missing int) {
	return countLostAt(t, receivers.Prometheus, edit, play)
}

// countLostAt is like countLost for any kind of receiver.
func countLostAt(t *testing.T, kind receivers.Kind, edit func(*Config), play func(*history)) (counted int64, missing int) {
	synctest.Test(t, func(t *testing.T) {
		h := &history{t: t, model: receivers.New(receivers.Config{Kind: kind}), disk: vfs.NewMem(), edit: edit}
		h.start()
		h.scrapeFor(2)
		play(h)

		h.model.SetFault(receivers.Fault{})
		h.scrapeFor(5)
		time.Sleep(time.Minute)

		for _, n := range h.rig.Status()[0].Dropped {
			counted += n
		}
		h.rig.close()
		missing = len(h.model.Missing())
	})
	return counted, missing
}

// One request hangs, so the next process repeats many requests of the other lanes.
func TestRequestsRepeatedAfterAKillAreNotLost(t *testing.T) {
	for _, message := range []string{Message1, Message2} {
		counted, missing := countLost(t, func(c *Config) {
			c.Endpoints[0].Message = message
			c.Endpoints[0].Queue.MinLanes = 4
			c.Endpoints[0].Queue.MaxSamples = 130
		}, func(h *history) {
			h.model.SetFault(receivers.Fault{Delay: 25 * time.Second})
			h.rig.appendSamples(0, int(time.Now().UnixMilli()), 1)
			time.Sleep(time.Second)

			h.model.SetFault(receivers.Fault{Delay: 50 * time.Millisecond})
			h.scrapeFor(13)
			h.kill()
			h.start()
			h.scrapeFor(10)
		})
		if counted > 0 || missing > 0 {
			t.Errorf("%s: %d samples count as lost, and %d are missing", message, counted, missing)
		}
	}
}

// The status 500 starts a search, whose requests repeat the stored samples.
func TestPartsOfAStoredRequestAreNotLost(t *testing.T) {
	counted, missing := countLost(t, func(c *Config) { c.Endpoints[0].Message = Message2 }, func(h *history) {
		h.model.SetFault(receivers.Fault{Status: http.StatusServiceUnavailable})
		h.scrapeFor(30)
		h.model.SetFault(receivers.Fault{Delay: 3 * time.Second, Status: http.StatusInternalServerError, LoseResponse: true, Every: 2})
		h.scrapeFor(40)
	})
	if counted > 0 || missing > 0 {
		t.Errorf("%d samples count as lost, and %d are missing", counted, missing)
	}
}

// writeAhead makes a second writer store a later sample of the first series.
func (h *history) writeAhead(by time.Duration) {
	p := receivers.Point{Series: seriesLabels(0).String(), T: time.Now().Add(by).UnixMilli(), V: -1}
	h.model.Write(receivers.Request{Version: 1, Points: []receivers.Point{p}})
}

func TestOvertakenBacklogIsLost(t *testing.T) {
	counted, _ := countLost(t, func(*Config) {}, func(h *history) {
		h.dead.Store(true)
		h.scrapeFor(5)
		h.kill()
		h.writeAhead(0)
		h.start()
		time.Sleep(5 * time.Second)
	})
	if counted != 4 {
		t.Errorf("%d samples count as lost, want the 4 that were in no request before the kill", counted)
	}
}

func TestConflictIsLostUnlessAPeerHasMadeTheSameScrape(t *testing.T) {
	f := func(message string, isSplit bool, want int64) {
		t.Helper()
		var view *cell.Cell[owner.View]
		counted, _ := countLost(t, func(c *Config) {
			view = cell.New(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}))
			c.Cluster = &writer.Cluster{Self: "a", View: view, Peers: func() []string { return nil }, Send: func(string, []byte) {}}
			c.Endpoints[0].Message = message
			c.Endpoints[0].Window = time.Hour
		}, func(h *history) {
			if isSplit {
				view.Set(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b", Until: time.Now()}))
			}
			h.writeAhead(time.Millisecond)
		})
		if counted != want {
			t.Errorf("%d samples count as lost, want %d", counted, want)
		}
	}
	f(Message1, true, 0)
	f(Message2, true, 0)
	f(Message1, false, 1)
	f(Message2, false, 1)
}

// Prometheus rejects a whole request for the series of the second writer. The series that only the other
// side of the split has doubled must not share such a request afterwards.
func TestSeriesRecoverAfterASplitBesideASecondWriter(t *testing.T) {
	for _, seconds := range []int{3, 10, 45} {
		var view *cell.Cell[owner.View]
		_, missing := countLost(t, func(c *Config) {
			view = cell.New(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}))
			c.Cluster = &writer.Cluster{Self: "a", View: view, Peers: func() []string { return nil }, Send: func(string, []byte) {}}
			c.Endpoints[0].Message = Message1
			c.Endpoints[0].Window = time.Hour
		}, func(h *history) {
			h.model.Reject(receivers.Rejection{Series: isOneOf(7), Cause: receivers.OutOfOrder})
			h.scrapeFor(20)

			view.Set(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b", Until: time.Now()}))
			for range seconds {
				h.writeAhead(time.Millisecond)
				h.scrape()
			}

			view.Set(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}))
			h.scrapeFor(60)
		})
		if missing != seconds {
			t.Errorf("%d samples are missing, want only the %d that the other side has written", missing, seconds)
		}
	}
}

// A pod is replaced, and another node scrapes its successor, which has the same labels.
func TestOvertakenStalenessMarkerIsNotLost(t *testing.T) {
	f := func(message string, v float64, want int64) {
		t.Helper()
		counted, _ := countLost(t, func(c *Config) { c.Endpoints[0].Message = message }, func(h *history) {
			time.Sleep(10 * time.Second)
			h.writeAhead(0)

			handle := h.rig.Resolve(seriesLabels(0), nil)
			late := telemetry.Sample{Handle: handle, T: time.Now().Add(-time.Second).UnixMilli(), V: v}
			if err := h.rig.Append(&telemetry.Batch{Epoch: h.rig.Epoch(), Samples: []telemetry.Sample{late}}); err != nil {
				h.t.Fatal(err)
			}
			time.Sleep(time.Second)
		})
		if counted != want {
			t.Errorf("%s, value %v: %d samples count as lost, want %d", message, v, counted, want)
		}
	}

	marker := math.Float64frombits(value.StaleNaN)
	f(Message1, marker, 0)
	f(Message2, marker, 0)
	f(Message1, math.NaN(), 1)
	f(Message2, 1, 1)
}

// These receivers store the valid part of a request, so no search separates the marker from other samples.
func TestOvertakenStalenessMarkerAmongOtherSamplesIsNotLost(t *testing.T) {
	f := func(kind receivers.Kind, overtaken, other float64, want int64) {
		t.Helper()
		counted, _ := countLostAt(t, kind, func(*Config) {}, func(h *history) {
			time.Sleep(10 * time.Second)
			h.writeAhead(0)

			now := time.Now().UnixMilli()
			samples := []telemetry.Sample{
				{Handle: h.rig.Resolve(seriesLabels(0), nil), T: now - 1234, V: overtaken},
				{Handle: h.rig.Resolve(seriesLabels(1), nil), T: now, V: other},
			}
			if err := h.rig.Append(&telemetry.Batch{Epoch: h.rig.Epoch(), Samples: samples}); err != nil {
				h.t.Fatal(err)
			}
			time.Sleep(time.Second)
		})
		if counted != want {
			t.Errorf("%s, value %v: %d samples count as lost, want %d", kind.Name, overtaken, counted, want)
		}
	}

	marker := math.Float64frombits(value.StaleNaN)
	for _, kind := range []receivers.Kind{receivers.Mimir, receivers.Cortex} {
		f(kind, marker, 1, 0)
		f(kind, 1, marker, 1)
	}
}
