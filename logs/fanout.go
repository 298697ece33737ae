package logs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// ErrGone is returned by a sink that has stopped permanently.
var ErrGone = errors.New("the receiver was removed or is stopping")

// Fanout returns a sink that appends to each of sinks. If only some reject the lines, they are
// retried for a minute, because a retry by the caller would duplicate the lines in the others. If
// all reject them, Append fails at once. Without any sink, lines are dropped.
func Fanout(sinks []Sink) Sink {
	if len(sinks) == 1 {
		return sinks[0]
	}
	return &fanout{sinks: slices.Clone(sinks)}
}

type fanout struct{ sinks []Sink }

// SameSinks reports whether a and b forward to the same sinks.
func SameSinks(a, b Sink) bool {
	f, _ := a.(*fanout)
	g, _ := b.(*fanout)
	areFanouts := f != nil && g != nil
	return a == b || (areFanouts && slices.Equal(f.sinks, g.sinks))
}

const (
	retryTimeout = time.Minute // for a sink that rejects lines that others have accepted
	minBackoff   = 100 * time.Millisecond
	maxBackoff   = 10 * time.Second
)

// Append appends to each sink in turn: each of them writes to a disk, or to another sink
// that does.
func (f *fanout) Append(ctx context.Context, list []Entry) error {
	left, err := appendTo(ctx, f.sinks, list)
	if len(left) == len(f.sinks) {
		return err
	}

	timeout := time.NewTimer(retryTimeout)
	defer timeout.Stop()
	for retry := (backoff.Backoff{Min: minBackoff, Max: maxBackoff}); err != nil; {
		left = slices.DeleteFunc(left, func(r rejectingSink) bool { return errors.Is(r.err, ErrGone) })
		if len(left) == 0 {
			return nil
		}

		select {
		case <-time.After(retry.Next()):
		case <-timeout.C:
			return err
		case <-ctx.Done():
			return err
		}

		again := make([]Sink, len(left))
		for i, r := range left {
			again[i] = r.Sink
		}
		left, err = appendTo(ctx, again, list)
	}
	return nil
}

// A rejectingSink is a sink with the error of its last Append.
type rejectingSink struct {
	Sink
	err error
}

// appendTo appends to each of sinks, and returns the sinks that failed.
func appendTo(ctx context.Context, sinks []Sink, list []Entry) (left []rejectingSink, err error) {
	var errs []error
	for i, s := range sinks {
		if err := s.Append(ctx, list); err != nil {
			left = append(left, rejectingSink{s, err})
			errs = append(errs, fmt.Errorf("append to receiver %d: %w", i+1, err))
		}
	}
	return left, errors.Join(errs...)
}
