package process

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/telemetry"
)

// Limit limits the rate of lines. Excess lines are dropped, or wait and block the lines behind
// them.
type Limit struct {
	Rate              float64 // lines per second
	Burst             int     // lines that may pass at once after an idle period
	Drop              bool
	ByLabelName       string // each value of this label has its own limit; "": one shared limit
	MaxDistinctLabels int    // approximate number of label values that are tracked
}

func (l Limit) declareValues(*valueUsage) {}

func (l Limit) compile(b *builder) error {
	switch {
	case !(l.Rate > 0):
		return errors.New("rate must be greater than 0: it is the number of lines in a second")
	case l.Burst <= 0:
		return errors.New("burst must be greater than 0: it is how many lines may pass at once")
	case l.ByLabelName != "" && !l.Drop:
		return fmt.Errorf("by_label_name needs drop = true: lines with another %s would wait as well", l.ByLabelName)
	case l.ByLabelName == "":
		b.addStep(b.getSharedState(func() *limitStage {
			return &limitStage{
				dropCounter: b.newDropCounter(reasonRateLimit),
				drops:       l.Drop,
				rate:        rate.NewLimiter(rate.Limit(l.Rate), l.Burst),
			}
		}))
		return nil
	}

	b.addStep(b.getSharedState(func() *labelLimitStage {
		capacity := 2 * max(minDistinctLabels, l.MaxDistinctLabels)
		d := &labelLimitStage{
			dropCounter: b.newDropCounter(reasonRateLimit),
			cfg:         l,
			limiters:    cache.New[string, *rate.Limiter](capacity, maxSourceBytes),
		}
		d.limiters.WithExpiry(cache.RefillPeriod(l.Rate, l.Burst), &d.mu)
		d.limiters.OnEvict = d.deleteCounter
		if b.p != nil {
			d.metrics = b.p.metrics
		}
		return d
	}))
	return nil
}

const (
	reasonRateLimit   = "ratelimit_drop_stage" // the reason label of the metric
	minDistinctLabels = 10_000                 // lower bound of MaxDistinctLabels
)

// A limitStage applies one limit to all lines.
type limitStage struct {
	dropCounter
	drops bool
	rate  *rate.Limiter
}

func (s *limitStage) processLine(l *line) verdict {
	if s.rate.Allow() {
		return nextStep
	}
	if s.drops {
		return s.dropLine()
	}

	// Lines that have passed the limit need not wait for this one.
	l.w.flush()
	if err := s.waitForTurn(l.w); err != nil {
		l.w.setError("wait for stage.limit: %w", err)
		return consumed
	}
	return nextStep
}

// limitCheckInterval is how soon a waiting line notices a reload or a stop.
const limitCheckInterval = 100 * time.Millisecond

// waitForTurn waits until a line may pass. A stop ends the wait, so the last batch of each source reaches the
// queue at once. Rejecting it would lose the lines of syslog, and repeat lines of files.
func (s *limitStage) waitForTurn(w *workspace) error {
	reservation := s.rate.Reserve()
	for reservation.Delay() > 0 {
		w.isOutdated = w.state != nil && w.state != w.p.state.Load()
		isReplaced := w.prog.main != w.p.state.Load().prog
		if w.isOutdated || isReplaced || w.p.isStopping() {
			return nil
		}

		if !backoff.Sleep(w.ctx, min(reservation.Delay(), limitCheckInterval)) {
			reservation.Cancel()
			return w.ctx.Err()
		}
	}
	return nil
}

// isStopping reports whether the pipeline or the process stops. In the latter case the sources stop first.
func (p *Pipeline) isStopping() bool {
	isShuttingDown := *p.isShuttingDown
	return p.hasStopped.Load() || (isShuttingDown != nil && isShuttingDown())
}

// labelLimitStage has a limit for each value of a label.
type labelLimitStage struct {
	dropCounter
	cfg     Limit
	metrics *metrics

	mu       sync.Mutex
	limiters *cache.Cache[string, *rate.Limiter]
}

func (s *labelLimitStage) processLine(l *line) verdict {
	v := telemetry.Text(l.set.stream.Labels.Get(s.cfg.ByLabelName))
	if v == "" || s.getLimiter(v).Allow() {
		return nextStep
	}

	s.metrics.byLabel.WithLabelValues(s.cfg.ByLabelName, v).Inc()
	return s.dropLine()
}

// deleteCounter removes the counter of a value whose limiter was evicted.
func (s *labelLimitStage) deleteCounter(v string) {
	s.metrics.byLabel.DeleteLabelValues(s.cfg.ByLabelName, v)
}

// getLimiter returns the limiter of a value.
func (s *labelLimitStage) getLimiter(v string) *rate.Limiter {
	s.mu.Lock()
	defer s.mu.Unlock()

	if r, ok := s.limiters.Get(v); ok {
		return r
	}

	r := rate.NewLimiter(rate.Limit(s.cfg.Rate), s.cfg.Burst)
	s.limiters.Put(v, r, len(v))
	return r
}

// transferLimitCounters makes the stages of next expire the counters of those in old. It deletes
// the counters of labels that are no longer limited.
func transferLimitCounters(old, next *program) {
	successors := map[string]*labelLimitStage{}
	for _, state := range next.stageStates {
		if s, ok := state.(*labelLimitStage); ok {
			successors[s.cfg.ByLabelName] = s
		}
	}

	for _, state := range old.stageStates {
		if s, ok := state.(*labelLimitStage); ok {
			s.transferCounters(successors[s.cfg.ByLabelName])
		}
	}
}

func (s *labelLimitStage) transferCounters(successor *labelLimitStage) {
	s.mu.Lock()
	values := s.limiters.Keys()
	s.limiters.OnEvict = nil // the timer of s may still fire
	s.mu.Unlock()

	for _, v := range values {
		if successor == nil {
			s.deleteCounter(v)
		} else {
			successor.getLimiter(v)
		}
	}
}
