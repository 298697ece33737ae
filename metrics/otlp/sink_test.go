package otlp

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// originalLabels returns the labels that were passed to Describe.
func (s *Series) originalLabels() telemetry.Labels {
	b := labels.NewBuilder(s.labels)
	s.scope.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	b.Set(model.MetricNameLabel, s.name).Set(model.JobLabel, s.target.job).Set(model.InstanceLabel, s.target.instance)
	if s.boundText != "" {
		b.Set(boundLabels[s.typ], s.boundText)
	}
	return b.Labels()
}

// toTestPoints converts p and its exemplars to sinktest points.
func (p Point) toTestPoints() []sinktest.Point {
	list := []sinktest.Point{{Series: p.Series.originalLabels().String(), T: p.T, ST: p.Start, V: p.V, H: p.H, FH: p.FH}}
	for _, e := range p.Exemplars {
		list = append(list, sinktest.Point{Series: list[0].Series, T: e.Ts, V: e.Value, Exemplar: e.Labels.String()})
	}
	return list
}

func TestSinkIsASink(t *testing.T) {
	sinktest.TestSink(t, func(t *testing.T) sinktest.Fixture {
		var mu sync.Mutex
		var got []sinktest.Point
		s := NewSink(nil, slog.New(slog.DiscardHandler))
		s.send = func(_ context.Context, list []Point) error {
			mu.Lock()
			defer mu.Unlock()
			for _, p := range list {
				got = append(got, p.toTestPoints()...)
			}
			return nil
		}
		ctx, cancel := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { s.Run(ctx) })
		other := sinktest.NewRecorder() // provides the epoch changes
		return sinktest.Fixture{
			Sink:     telemetry.Fanout([]telemetry.Sink{s, other}),
			Change:   other.Change,
			Received: func() []sinktest.Point { cancel(); wg.Wait(); return got },
		}
	})
}

// After a temporary error, samples are resent together with the newer ones.
func TestSamplesWaitForTheNextComponent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sendErr, got := errors.New("away"), 0
		s := NewSink(func(_ context.Context, m pmetric.Metrics) error {
			if sendErr == nil {
				got += m.DataPointCount()
			}
			return sendErr
		}, slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { s.Run(ctx); close(done) }()
		h := s.Resolve(labels.FromStrings("__name__", "up", "job", "a"), nil)
		for i := range 3 {
			if err := s.Append(&telemetry.Batch{Epoch: s.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: int64(i)}}}); err != nil {
				t.Fatal(err)
			}
			if err := s.Flush(ctx); !errors.Is(err, sendErr) {
				t.Errorf("flushed with %v", err)
			}
		}
		sendErr = nil
		if err := s.Flush(ctx); err != nil || got != 3 {
			t.Errorf("%d samples arrived, %v", got, err)
		}
		s.Release([]telemetry.Handle{h})
		if len(s.byLabels) != 0 || !slices.Equal(s.free, []int{1}) {
			t.Error("a released series is not removed")
		}
		cancel()
		<-done
		if err := s.Append(&telemetry.Batch{Epoch: s.Epoch()}); !errors.Is(err, errClosed) {
			t.Errorf("Append after Run returned %v; want errClosed", err)
		}
	})
}

func TestSamplesAreRejectedDuringTheLastAttempt(t *testing.T) {
	s := NewSink(nil, slog.New(slog.DiscardHandler))
	batch := &telemetry.Batch{Epoch: s.Epoch(), Samples: []telemetry.Sample{{Handle: s.Resolve(labels.FromStrings("__name__", "up"), nil)}}}
	var got error
	s.send = func(context.Context, []Point) error {
		got = s.Append(batch)
		return nil
	}
	if err := s.Append(batch); err != nil {
		t.Fatal(err)
	}
	s.close()
	if !errors.Is(got, errClosed) {
		t.Errorf("got %v; want %v", got, errClosed)
	}
}
