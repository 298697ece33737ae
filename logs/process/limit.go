package process

import (
	"errors"
	"fmt"
	"sync"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/internal/cache"
	"github.com/divvy-collector/divvy/telemetry"
)

// Limit lets so many lines pass in a second. Others wait, and those behind them, or are
// dropped.
type Limit struct {
	Rate              float64 // lines a second
	Burst             int     // how many may pass at once after a pause
	Drop              bool
	ByLabelName       string // each value of this label has a limit of its own; "": all lines have one
	MaxDistinctLabels int    // how many values are remembered, about
}

func (s Limit) names(*names) {}

func (s Limit) compile(b *builder) error {
	switch {
	case !(s.Rate > 0):
		return errors.New("rate must be greater than 0: it is the number of lines in a second")
	case s.Burst <= 0:
		return errors.New("burst must be greater than 0: it is how many lines may pass at once")
	case s.ByLabelName != "" && !s.Drop:
		return fmt.Errorf("by_label_name needs drop = true: lines with another %s would wait as well", s.ByLabelName)
	case s.ByLabelName == "":
		b.add(remembered(b, func() *limit {
			return &limit{b.dropper(limited), s.Drop, rate.NewLimiter(rate.Limit(s.Rate), s.Burst)}
		}))
		return nil
	}
	b.add(remembered(b, func() *limitLabel {
		d := &limitLabel{dropper: b.dropper(limited), cfg: s, all: cache.New[string, *rate.Limiter](2*max(leastLabels, s.MaxDistinctLabels), maxSourceBytes)}
		if d.all.OnEvict = d.deleteCounter; b.p != nil {
			d.counts = b.p.metrics
		}
		return d
	}))
	return nil
}

const (
	limited     = "ratelimit_drop_stage" // the reason of the metric
	leastLabels = 10_000                 // values that are remembered in any case
)

// limit is the same for all lines.
type limit struct {
	dropper
	drops bool
	rate  *rate.Limiter
}

func (s *limit) do(l *line) verdict {
	if s.rate.Allow() {
		return next
	}
	if s.drops {
		return s.drop()
	}
	// What has passed need not wait with this line.
	l.w.pass()
	if err := s.rate.Wait(l.w.ctx); err != nil {
		l.w.fail("wait for stage.limit: %w", err)
		return gone
	}
	return next
}

// limitLabel has a limit for each value of a label.
type limitLabel struct {
	dropper
	cfg    Limit
	counts *metrics

	mu  sync.Mutex
	all *cache.Cache[string, *rate.Limiter]
}

func (s *limitLabel) do(l *line) verdict {
	v := telemetry.Text(l.set.stream.Labels.Get(s.cfg.ByLabelName))
	if v == "" || s.limiter(v).Allow() {
		return next
	}
	s.counts.byLabel.WithLabelValues(s.cfg.ByLabelName, v).Inc()
	return s.drop()
}

// deleteCounter removes the counter of a value whose limiter was evicted.
func (s *limitLabel) deleteCounter(v string) {
	s.counts.byLabel.DeleteLabelValues(s.cfg.ByLabelName, v)
}

// limiter returns the limiter of a value.
func (s *limitLabel) limiter(v string) *rate.Limiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r, ok := s.all.Get(v); ok {
		return r
	}
	r := rate.NewLimiter(rate.Limit(s.cfg.Rate), s.cfg.Burst)
	s.all.Put(v, r, len(v))
	return r
}
