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
	maxSources = 20_000 // streams that lines come with
	maxSets    = 10_000 // label sets that the stages make of those of one stream …
	allSets    = 200_000
	minSets    = 50 // … fewer if there are many streams, but no less than this
	maxKey     = 16 << 10

	maxSourceBytes = 64 << 20 // of the labels of all sources
	setBytes       = 2 << 10  // on average, of each label set in a cache
	maxSetBytes    = maxSets * setBytes
)

// sources know the streams that lines come with.
type sources struct {
	prog *program
	mu   sync.Mutex
	all  *cache.Cache[*logs.Stream, *source]
	said atomic.Int64 // when a label with too many values was last reported
}

func newSources(prog *program) *sources {
	return &sources{prog: prog, all: cache.New[*logs.Stream, *source](maxSources, maxSourceBytes)}
}

// get returns what is known of a stream.
func (s *sources) get(stream *logs.Stream) *source {
	s.mu.Lock()
	defer s.mu.Unlock()
	if src, ok := s.all.Get(stream); ok {
		return src
	}
	src := &source{table: s, vals: make([]value, len(s.prog.values))}
	stream.Labels.Range(func(l labels.Label) {
		if slot, ok := s.prog.slots[l.Name]; ok {
			src.vals[slot] = value{kind: text, text: []byte(l.Value)}
		} else if s.prog.all {
			src.extra = append(src.extra, named{l.Name, value{kind: text, text: []byte(l.Value)}})
		}
	})
	size := min(maxSets, max(minSets, allSets/(s.all.Len()+1)))
	src.moves, src.sets = cache.New[string, *move](size, size*setBytes), cache.New[string, *labelSet](size, size*setBytes)
	src.first = src.newSet(stream, string(stream.Labels.Bytes(nil)))
	s.all.Put(stream, src, 2*len(src.first.key))
	return src
}

// A source is a stream that lines come with, and the label sets that stages make of its
// own. They form a graph: from each set, what a stage makes of it for certain values leads
// to another one. So the labels of a combination are worked out once, and lines with the
// same labels get the same Stream.
type source struct {
	table *sources
	first *labelSet
	vals  []value // what lines begin with: their labels
	extra []named // those that nobody reads by name

	mu    sync.Mutex
	count uint32                          // of sets so far
	moves *cache.Cache[string, *move]     // by their keys
	sets  *cache.Cache[string, *labelSet] // by their labels
}

// A labelSet is labels that lines have at some point, with what stages remember of them.
type labelSet struct {
	source *source
	stream *logs.Stream
	id     uint32
	key    string                 // the labels as text
	last   []atomic.Pointer[move] // the last move from here, by the stage that makes it
	marks  []atomic.Int32         // what stages have found out about the labels
	stamps []stamp                // last times, by the stage that sets them
}

// A move is a change of labels by a stage. The key has the stage, the set before, and the
// values that decide.
type move struct {
	key string
	to  *labelSet
}

// A mover is a stage that changes labels.
type mover interface {
	relabel(b *labels.Builder, l *line)
}

// newSet returns a set for a stream, whose labels are key as text.
func (s *source) newSet(stream *logs.Stream, key string) *labelSet {
	p := s.table.prog
	s.count++
	return &labelSet{
		source: s, stream: stream, id: s.count, key: key,
		last: make([]atomic.Pointer[move], p.moves), marks: make([]atomic.Int32, p.marks), stamps: make([]stamp, p.stamps),
	}
}

// moveKey begins the key of a move by a stage: the values that decide are appended.
func (l *line) moveKey(stage int) []byte {
	key := binary.LittleEndian.AppendUint16(l.w.key[:0], uint16(stage))
	return binary.LittleEndian.AppendUint32(key, l.set.id)
}

// appendValue appends a value to the key of a move.
func appendValue[T string | []byte](key []byte, v T, there bool) []byte {
	if !there {
		return append(key, 0)
	}
	return append(binary.AppendUvarint(key, uint64(len(v))+1), v...)
}

// move gives l the labels that stage m makes of them; key comes from moveKey.
func (l *line) move(stage int, key []byte, m mover) {
	l.w.key = key
	if last := l.set.last[stage].Load(); last != nil && last.key == string(key) {
		l.set = last.to
		return
	}
	next := l.set.source.move(key, m, l)
	l.set.last[stage].Store(next)
	l.set = next.to
}

// move returns what m makes of the labels of l.
func (s *source) move(key []byte, m mover, l *line) *move {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known, ok := cache.GetBytes(s.moves, key); ok {
		return known
	}
	b := labels.NewBuilder(l.set.stream.Labels)
	m.relabel(b, l)
	mv := &move{key: string(key), to: s.withLocked(b.Labels())}
	if len(key) <= maxKey && s.moves.Put(mv.key, mv, len(mv.key)+len(mv.to.key)) {
		s.table.crowded(s)
	}
	return mv
}

// with returns the set of lines of s with certain labels.
func (s *source) with(lset telemetry.Labels) *labelSet {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.withLocked(lset)
}

func (s *source) withLocked(lset telemetry.Labels) *labelSet {
	if labels.Equal(lset, s.first.stream.Labels) {
		return s.first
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

// crowded says, once a minute, which label has more values than are remembered: each of
// them is a stream of its own for the receiver. The caller holds of.mu.
func (s *sources) crowded(of *source) {
	now := time.Now().UnixNano()
	if last := s.said.Load(); now-last < int64(time.Minute) || !s.said.CompareAndSwap(last, now) || s.prog.p == nil {
		return
	}
	values := map[string]map[string]bool{}
	for set := range of.sets.Values {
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
			slog.String("label", worst), slog.Int("values", len(values[worst])), slog.String("stream", of.first.stream.Labels.String()))
	}
}
