package process

import (
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// Limits of the label caches. Entries that were not used recently are evicted and computed again.
const (
	maxSources   = 20_000 // incoming streams
	maxSets      = 10_000 // label sets derived from one stream …
	maxTotalSets = 200_000
	minSets      = 50 // … fewer if there are many streams, but no less than this
	maxKey       = 16 << 10

	maxSourceBytes = 64 << 20 // of the labels of all sources
	setBytes       = 2 << 10  // on average, of each label set in a cache
	maxSetBytes    = maxSets * setBytes
)

// A sourceCache holds a source for each incoming stream.
type sourceCache struct {
	prog        *program
	mu          sync.Mutex
	all         *cache.Cache[*logs.Stream, *source]
	histories   *historyStore
	lastWarning syncs.AtomicTime // when a label with too many values was last reported
}

func newSourceCache(prog *program) *sourceCache {
	s := &sourceCache{prog: prog, histories: newHistoryStore()}
	s.all = cache.New[*logs.Stream, *source](maxSources, maxSourceBytes).WithExpiry(cache.Period, &s.mu)
	s.all.AfterExpiry = s.expireSetsLocked
	return s
}

// get returns the source of a stream, creating it if necessary.
func (s *sourceCache) get(stream *logs.Stream) *source {
	s.mu.Lock()
	defer s.mu.Unlock()

	if src, ok := s.all.Get(stream); ok {
		return src
	}

	src := &source{table: s, hash: stream.Labels.Hash(), vals: make([]value, len(s.prog.values))}
	stream.Labels.Range(func(l labels.Label) {
		if slot, ok := s.prog.slots[l.Name]; ok {
			src.vals[slot] = value{kind: kindString, text: []byte(l.Value)}
		} else if s.prog.readsAll {
			src.extra = append(src.extra, namedValue{l.Name, value{kind: kindString, text: []byte(l.Value)}})
		}
	})

	size := min(maxSets, max(minSets, maxTotalSets/(s.all.Len()+1)))
	src.transitions = cache.New[string, *transition](size, size*setBytes)
	src.sets = cache.New[string, *labelSet](size, size*setBytes)
	src.initial = src.newSet(stream, string(stream.Labels.Bytes(nil)))

	s.all.Put(stream, src, 2*len(src.initial.key))
	return src
}

// A source is an incoming stream and the label sets that stages derive from it. The sets form a
// graph whose edges are transitions. The labels of each combination are therefore computed once,
// and lines with the same labels share a Stream.
type source struct {
	table   *sourceCache
	hash    uint64 // of the incoming labels
	initial *labelSet
	vals    []value      // the initial values of a line, which are its labels
	extra   []namedValue // labels that have no slot

	mu          sync.Mutex
	count       uint32                            // of sets so far
	transitions *cache.Cache[string, *transition] // by their keys
	sets        *cache.Cache[string, *labelSet]   // by their labels
}

// A labelSet holds the labels of lines at some step, and the state that stages keep for them.
type labelSet struct {
	source          *source
	stream          *logs.Stream
	id              uint32
	key             string                       // the labels as text
	last            []atomic.Pointer[transition] // the latest transition from this set, by relabeler
	selectorResults []atomic.Int32               // by match stage
	timestamps      []timestampHistory           // by timestamp stage
}

// A transition is a cached label change. Its key consists of the stage, the previous label set and
// the values that determine the result.
type transition struct {
	key string
	to  *labelSet
}

// A relabeler is a stage that changes labels.
type relabeler interface {
	changeLabels(b *labels.Builder, l *line)
}

// newSet returns a label set for a stream. key is the stream's labels as text.
func (s *source) newSet(stream *logs.Stream, key string) *labelSet {
	p := s.table.prog
	s.count++
	set := &labelSet{
		source:          s,
		stream:          stream,
		id:              s.count,
		key:             key,
		last:            make([]atomic.Pointer[transition], p.numRelabelers),
		selectorResults: make([]atomic.Int32, p.numSelectors),
		timestamps:      make([]timestampHistory, p.numTimestamps),
	}

	s.table.histories.restore(set)
	return set
}

// startTransitionKey returns the prefix of a transition key, to which the caller appends the values
// that determine the result.
func (l *line) startTransitionKey(stage int) []byte {
	key := binary.LittleEndian.AppendUint16(l.w.key[:0], uint16(stage))
	return binary.LittleEndian.AppendUint32(key, l.set.id)
}

// appendValue appends a value to a transition key.
func appendValue[T string | []byte](key []byte, v T, present bool) []byte {
	if !present {
		return append(key, 0)
	}
	return append(binary.AppendUvarint(key, uint64(len(v))+1), v...)
}

// applyTransition changes the labels of l with r. key comes from startTransitionKey.
func (l *line) applyTransition(stage int, key []byte, r relabeler) {
	l.w.key = key
	if last := l.set.last[stage].Load(); last != nil && last.key == string(key) {
		l.set = last.to
		return
	}

	next := l.set.source.getTransition(key, r, l)
	l.set.last[stage].Store(next)
	l.set = next.to
}

// getTransition returns the cached transition for key, or computes it with r.
func (s *source) getTransition(key []byte, r relabeler, l *line) *transition {
	s.mu.Lock()
	defer s.mu.Unlock()

	if known, ok := cache.GetBytes(s.transitions, key); ok {
		return known
	}

	b := labels.NewBuilder(l.set.stream.Labels)
	r.changeLabels(b, l)
	t := &transition{key: string(key), to: s.internLabelsLocked(b.Labels())}

	if len(key) <= maxKey && s.transitions.Put(t.key, t, len(t.key)+len(t.to.key)) {
		s.table.warnHighCardinality(s)
	}
	return t
}

// internLabels returns the shared labelSet for lset.
func (s *source) internLabels(lset telemetry.Labels) *labelSet {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.internLabelsLocked(lset)
}

func (s *source) internLabelsLocked(lset telemetry.Labels) *labelSet {
	if labels.Equal(lset, s.initial.stream.Labels) {
		return s.initial
	}

	key := lset.Bytes(nil)
	if set, ok := cache.GetBytes(s.sets, key); ok {
		return set
	}

	set := s.newSet(&logs.Stream{Labels: lset}, string(key))
	if len(key) <= maxKey {
		s.sets.Put(set.key, set, 2*len(key))
	}
	return set
}

// warnHighCardinality logs the label with the most values, at most once a minute. It is called when
// the cache overflows. Each value is a separate stream for the receiver. The caller must hold
// src.mu.
func (s *sourceCache) warnHighCardinality(src *source) {
	if s.prog.p == nil || !s.lastWarning.StoreIfOlder(time.Minute) {
		return
	}

	values := map[string]map[string]bool{}
	for set := range src.sets.Values {
		set.stream.Labels.Range(func(l labels.Label) {
			if values[l.Name] == nil {
				values[l.Name] = map[string]bool{}
			}
			values[l.Name][l.Value] = true
		})
	}

	worst := ""
	for name, all := range values {
		if len(all) > len(values[worst]) {
			worst = name
		}
	}
	if worst != "" {
		s.prog.p.log.Warn(
			"a label has very many values, and each creates a separate stream; use stage.structured_metadata for it",
			slog.String("label", worst),
			slog.Int("values", len(values[worst])),
			slog.String("stream", src.initial.stream.Labels.String()))
	}
}
