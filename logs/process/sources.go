package process

import (
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/cache"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// What is remembered of labels, at most. Beyond it what was not used lately is worked out
// again.
const (
	maxSources   = 20_000 // streams that lines come with
	maxSets      = 10_000 // label sets that the stages make of those of one stream …
	maxTotalSets = 200_000
	minSets      = 50 // … fewer if there are many streams, but no less than this
	maxKey       = 16 << 10

	maxSourceBytes = 64 << 20 // of the labels of all sources
	setBytes       = 2 << 10  // on average, of each label set in a cache
	maxSetBytes    = maxSets * setBytes
)

// sourceCache know the streams that lines come with.
type sourceCache struct {
	prog        *program
	mu          sync.Mutex
	all         *cache.Cache[*logs.Stream, *source]
	lastWarning atomic.Int64 // when a label with too many values was last reported
}

func newSourceCache(prog *program) *sourceCache {
	return &sourceCache{prog: prog, all: cache.New[*logs.Stream, *source](maxSources, maxSourceBytes)}
}

// get returns what is known of a stream.
func (s *sourceCache) get(stream *logs.Stream) *source {
	s.mu.Lock()
	defer s.mu.Unlock()
	if src, ok := s.all.Get(stream); ok {
		return src
	}
	src := &source{table: s, vals: make([]value, len(s.prog.values))}
	stream.Labels.Range(func(l labels.Label) {
		if slot, ok := s.prog.slots[l.Name]; ok {
			src.vals[slot] = value{kind: kindString, text: []byte(l.Value)}
		} else if s.prog.readsAll {
			src.extra = append(src.extra, namedValue{l.Name, value{kind: kindString, text: []byte(l.Value)}})
		}
	})
	size := min(maxSets, max(minSets, maxTotalSets/(s.all.Len()+1)))
	src.transitions, src.sets = cache.New[string, *transition](size, size*setBytes), cache.New[string, *labelSet](size, size*setBytes)
	src.initial = src.newSet(stream, string(stream.Labels.Bytes(nil)))
	s.all.Put(stream, src, 2*len(src.initial.key))
	return src
}

// A source is a stream that lines come with, and the label sets that stages make of its
// own. They form a graph: from each set, what a stage makes of it for certain values leads
// to another one. So the labels of a combination are worked out once, and lines with the
// same labels get the same Stream.
type source struct {
	table   *sourceCache
	initial *labelSet
	vals    []value      // what lines begin with: their labels
	extra   []namedValue // those that nobody reads by name

	mu          sync.Mutex
	count       uint32                            // of sets so far
	transitions *cache.Cache[string, *transition] // by their keys
	sets        *cache.Cache[string, *labelSet]   // by their labels
}

// A labelSet is labels that lines have at some point, with what stages remember of them.
type labelSet struct {
	source          *source
	stream          *logs.Stream
	id              uint32
	key             string                       // the labels as text
	last            []atomic.Pointer[transition] // the last move from here, by the stage that makes it
	selectorResults []atomic.Int32               // what stages have found out about the labels
	timestamps      []timestampHistory           // last times, by the stage that sets them
}

// A transition is a change of labels by a stage. The key has the stage, the set before, and the
// values that decide.
type transition struct {
	key string
	to  *labelSet
}

// A relabeler is a stage that changes labels.
type relabeler interface {
	changeLabels(b *labels.Builder, l *line)
}

// newSet returns a set for a stream, whose labels are key as text.
func (s *source) newSet(stream *logs.Stream, key string) *labelSet {
	p := s.table.prog
	s.count++
	return &labelSet{
		source: s, stream: stream, id: s.count, key: key,
		last: make([]atomic.Pointer[transition], p.numRelabelers), selectorResults: make([]atomic.Int32, p.numSelectors), timestamps: make([]timestampHistory, p.numTimestamps),
	}
}

// startTransitionKey begins the key of a move by a stage: the values that decide are appended.
func (l *line) startTransitionKey(stage int) []byte {
	key := binary.LittleEndian.AppendUint16(l.w.key[:0], uint16(stage))
	return binary.LittleEndian.AppendUint32(key, l.set.id)
}

// appendValue appends a value to the key of a move.
func appendValue[T string | []byte](key []byte, v T, present bool) []byte {
	if !present {
		return append(key, 0)
	}
	return append(binary.AppendUvarint(key, uint64(len(v))+1), v...)
}

// applyTransition gives l the labels that stage m makes of them; key comes from startTransitionKey.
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

// getTransition returns what m makes of the labels of l.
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

// internLabels returns the set of lines of s with certain labels.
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

// warnHighCardinality says, once a minute, which label has more values than are remembered: each of
// them is a stream of its own for the receiver. The caller holds of.mu.
func (s *sourceCache) warnHighCardinality(src *source) {
	now := time.Now().UnixNano()
	if last := s.lastWarning.Load(); now-last < int64(time.Minute) || !s.lastWarning.CompareAndSwap(last, now) || s.prog.p == nil {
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
		s.prog.p.log.Warn("a label has very many values, and each makes a stream of its own; use stage.structured_metadata for it",
			slog.String("label", worst), slog.Int("values", len(values[worst])), slog.String("stream", src.initial.stream.Labels.String()))
	}
}
