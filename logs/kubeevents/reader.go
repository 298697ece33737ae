package kubeevents

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/singleton"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	minBackoff = time.Second // between attempts to list and watch
	maxBackoff = 10 * time.Second

	// gracePeriod is how long the sink may still accept lines after this node's turn ends. The next
	// owner waits longer.
	gracePeriod = 3 * time.Second

	// checkpointInterval is how often a checkpoint for the successors is attempted.
	checkpointInterval = time.Second
)

// A namespaceReader reads one namespace, or all, for the duration of one singleton.Turn.
type namespaceReader struct {
	*Source
	namespace string
	turn      *singleton.Turn
	set       Settings
	at        cursor
	origin    *logs.Origin
	streams   *cache.Cache[string, *logs.Stream] // by the namespace of the objects

	// A successor can resume from checkpoint once delivered yields true. delivered is nil if no
	// checkpoint is pending.
	checkpoint cursor
	delivered  chan bool
	wg         supervise.Group
}

// followNamespace reads a namespace until ctx is done, and returns the cursor for the next owner.
func (s *Source) followNamespace(ctx context.Context, turn *singleton.Turn, namespace string) []byte {
	// An Update may have replaced the reader of all namespaces. Its cursor is final only when it has ended.
	for namespace != "" && s.isReading("") && backoff.Sleep(ctx, minBackoff) {
	}

	r := &namespaceReader{
		Source:    s,
		namespace: namespace,
		turn:      turn,
		at:        maxCursor(findCursor(s.cursors, namespace), decodeCursor(turn.State)),
		origin:    &logs.Origin{ID: xxhash.Sum64String("events of Kubernetes in " + namespace), Moves: true},
	}
	s.conf.Log.Info("reading events", "namespace", namespace, "behind", r.at.Version)
	defer s.removeState(namespace)

	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		start := time.Now()
		err := r.runSession(ctx)
		if ctx.Err() != nil {
			break
		}

		if err != errSettingsChanged && err != errNotOwner {
			s.reportError(namespace, err)
		}
		if err == nil || time.Since(start) > maxBackoff {
			retry.Reset()
		}
		backoff.Sleep(ctx, backoff.AddJitter(retry.Next()))
	}

	return r.finishTurn(ctx)
}

// finishTurn saves and returns the cursor. If another node takes over, the local stages forward the
// lines that they still hold. Otherwise the next process reads these lines again.
func (r *namespaceReader) finishTurn(ctx context.Context) []byte {
	var moved singleton.Moved
	at := r.at
	if errors.As(context.Cause(ctx), &moved) && moved.To != "" {
		r.conf.Log.Info("another node reads events", "namespace", r.namespace, "node", moved.To)
	} else {
		at = r.safeCursor()
		r.origin.Close()
	}

	r.cursors.Put(r.namespace, at)
	return at.encode()
}

// safeCursor returns the cursor before the first event that a later stage holds.
func (r *namespaceReader) safeCursor() cursor {
	at := r.at
	if next := r.origin.Position(math.MaxInt64); next <= int64(at.Version) {
		at.Version = uint64(next) - 1
	}
	return at
}

// errSettingsChanged ends a session after Update.
var errSettingsChanged = errors.New("settings have changed")

// runSession reads events with the current settings until the API server ends the stream or an
// error occurs.
func (r *namespaceReader) runSession(ctx context.Context) error {
	set, changed := r.settings.Get()
	r.set = set
	r.streams = cache.New[string, *logs.Stream](math.MaxInt, math.MaxInt).WithExpiry(cache.Period, nil)
	r.checkpoint = cursor{}
	r.delivered = nil

	r.wg.Attach(ctx)
	defer r.wg.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r.wg.Go(func() {
		select {
		case <-changed:
			cancel(errSettingsChanged)
		case <-ctx.Done():
		}
	})

	err := r.listAndWatch(ctx)
	if context.Cause(ctx) == errSettingsChanged {
		return errSettingsChanged
	}
	return err
}

// streamFor returns the stream of events about the objects of a namespace.
func (r *namespaceReader) streamFor(namespace string) *logs.Stream {
	s, ok := r.streams.Get(namespace)
	if !ok {
		r.streams.Expire()
		b := labels.NewBuilder(labels.FromStrings("job", telemetry.Text(r.set.Job), "instance", r.conf.ID))
		s = &logs.Stream{Labels: b.Set("namespace", namespace).Labels()} // an empty value sets no label
		r.streams.Put(namespace, s, 0)
	}
	return s
}

// errNotOwner means that this process was suspended, and another node may have taken over.
var errNotOwner = errors.New("another node may read these events")

// sendEvents appends events, which must be sorted by version, to the sink.
func (r *namespaceReader) sendEvents(ctx context.Context, list []event) error {
	if len(list) == 0 {
		return nil
	}
	if err := r.forwarder.WaitForRoom(ctx); err != nil {
		return err
	}
	if !r.turn.Mine() {
		return errNotOwner
	}

	entries := make([]logs.Entry, len(list))
	for i, e := range list {
		entries[i] = logs.Entry{
			Stream: r.streamFor(e.namespace),
			Time:   e.time.UnixNano(),
			Line:   e.line,
			Origin: r.origin,
			At:     int64(e.version),
		}
	}

	r.markWaiting(r.namespace)
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stopAfterFunc := context.AfterFunc(ctx, func() { time.AfterFunc(gracePeriod, cancel) })
	defer stopAfterFunc()

	// There is only one attempt, because a retry must first check that this node is still the owner.
	if err := r.forwarder.TryForward(sending, entries); err != nil {
		return fmt.Errorf("send events: %w", err)
	}

	for _, e := range list {
		r.at.advancePast(e)
	}
	r.storeCursor()
	r.Source.markSent(r.namespace, len(entries), r.at.Time)
	return nil
}

// storeCursor records the safe cursor for the next save.
func (r *namespaceReader) storeCursor() { r.cursors.Put(r.namespace, r.safeCursor()) }

// startCheckpoint waits in the background until the receivers have the events sent so far.
// watchEvents then copies the cursor to the successors.
func (r *namespaceReader) startCheckpoint(ctx context.Context) {
	at := r.safeCursor()
	if r.delivered != nil || at == r.checkpoint {
		return
	}

	done := make(chan bool, 1)
	next := r.set.Next
	r.checkpoint = at
	r.delivered = done
	r.wg.Go(func() { done <- logs.Delivered(ctx, next) == nil })
}
