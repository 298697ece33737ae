package receive

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// newPoints returns a point for each of n series.
func newPoints(n int, metadata *telemetry.Metadata) []Point {
	points := make([]Point, n)
	for i := range points {
		points[i] = Point{Labels: labels.FromStrings("__name__", fmt.Sprint("m", i)), Metadata: metadata}
	}
	return points
}

func TestAddSampleMatchesAdd(t *testing.T) {
	metadata := &telemetry.Metadata{Family: "m", Help: "Text."}
	points := newPoints(20, metadata)
	kept := NewSeries(points, metadata)

	// Each seed has new receivers for the same Series.
	for seed := range uint64(5) {
		random := rand.New(rand.NewPCG(seed, 1))
		cfg := Config{Name: "prometheus.receive_http.test", Metadata: true, MaxSeries: 15}
		want, got := newRecordingSink(t), newRecordingSink(t)
		plain, fast := newReceiver(t, cfg, want), newReceiver(t, cfg, got)

		for step := range int64(100) {
			switch random.IntN(12) {
			case 0:
				want.changeEpoch()
				got.changeEpoch()
			case 1:
				plain.state.Load().cache.evictIdle(time.Now().Add(time.Hour))
				fast.state.Load().cache.evictIdle(time.Now().Add(time.Hour))
			case 2:
				_ = plain.Update(cfg, want)
				_ = fast.Update(cfg, got)
			}

			var withPoints, withSeries Request
			for range 10 {
				i := random.IntN(len(points))
				withPoints.Add(Point{Labels: points[i].Labels, Metadata: metadata, Start: 1, T: step, V: float64(i)})
				withSeries.AddSample(&kept[i], 1, step, float64(i))
			}
			mustTake(t, plain, &withPoints)
			mustTake(t, fast, &withSeries)
		}

		if !reflect.DeepEqual(want.samples(), got.samples()) {
			t.Errorf("seed %d: the samples differ", seed)
		}
		if !reflect.DeepEqual(want.keys, got.keys) || !reflect.DeepEqual(want.mds, got.mds) {
			t.Errorf("seed %d: the batch keys or the metadata differ", seed)
		}
		if got.resolved != want.resolved || got.countHolds() != want.countHolds() {
			t.Errorf("seed %d: %d series were resolved and %d are held, want %d and %d",
				seed, got.resolved, got.countHolds(), want.resolved, want.countHolds())
		}
	}
}

// The sinks report a sample with the handle of another sink.
func TestReceiversCanShareSeries(t *testing.T) {
	kept := NewSeries(newPoints(1, nil), nil)
	first, second := newRecordingSink(t), newRecordingSink(t)
	second.epoch = first.epoch

	var senders sync.WaitGroup
	receivers := []*Receiver{newReceiver(t, Config{}, first), newReceiver(t, Config{}, second)}
	for range 2 {
		senders.Go(func() {
			for step := range int64(50) {
				var q Request
				q.AddSample(&kept[0], 0, step, 1)
				mustTake(t, receivers[step/5%2], &q)
			}
		})
	}
	senders.Wait()
}

func mustTake(t *testing.T, r *Receiver, q *Request) {
	t.Helper()
	if err := r.Take(t.Context(), q); err != nil {
		t.Error(err)
	}
}
