// Package lines compares the log lines of a trial with those in Loki or VictoriaLogs.
//
// A Recorder keeps a sample of the trial's lines. Compare reads the same sample from the receiver, pairs
// the lines, and searches other streams, tenants and times for the streams that have no counterpart.
// In this package, "ours" are the lines of the trial, and "theirs" those of the present collector.
//
// Invariant: a line without a counterpart is a difference only if both collectors were reading its
// source, and the receiver's lines around its time were read completely.
package lines

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	// maxSampleBytes leaves half of 50 MiB to responses and to the indexes for pairing.
	maxSampleBytes = 24 << 20
	// entryBytes is the size of an entry without its strings.
	entryBytes = 200
	// maxJobs bounds the queries, of which each job needs at least one.
	maxJobs = 500
)

// A side is one of the two collectors.
type side int

const (
	ours side = iota
	theirs
)

// An entry is a line with the state of its comparison.
type entry struct {
	compare.Line
	side    side
	seen    int64  // when the trial read the line, or would have; Unix ns
	content string // the text, in the form that is compared

	partner   *entry
	isAnchor  bool // no other line could be the partner
	hasGap    bool // the counterpart may not have been read
	isInner   bool // away from the edges of the period, and from gaps
	isDecided bool // also away from the edges of its source's life
	isSurplus bool // a repetition that no line at an edge can explain
	isRetimed bool // the partner has another parsed time
}

func (e *entry) job() string { return e.Labels.Get("job") }

func (e *entry) size() int {
	return entryBytes + len(e.Text) + int(e.Labels.ByteSize()+e.Metadata.ByteSize())
}

// A Recorder collects the lines of a trial.
type Recorder struct {
	selector selector.Selector

	mu      sync.Mutex
	sample  *sample                  // nil once Compare has begun
	sources map[uint64]labels.Labels // by hash
}

// NewRecorder returns a Recorder for the lines that s selects.
func NewRecorder(s selector.Selector) *Recorder {
	return &Recorder{
		selector: s,
		sample:   &sample{maxBytes: maxSampleBytes, jobs: map[string]*jobSample{}},
		sources:  map[uint64]labels.Labels{},
	}
}

// Add records a line that was read just now. It is safe for concurrent use.
func (r *Recorder) Add(line compare.Line) { r.addAt(line, time.Now().UnixNano()) }

func (r *Recorder) addAt(line compare.Line, now int64) {
	if !r.selector.Matches(line.Labels) {
		return
	}

	// The strings may be parts of a large buffer.
	line.Text = strings.Clone(replaceInvalid(line.Text))
	line.Labels = line.Labels.WithoutEmpty().Copy()
	line.Metadata = line.Metadata.WithoutEmpty().Copy()

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sample != nil {
		r.sample.add(&entry{Line: line, side: ours, seen: now})
	}
}

// A sample holds the lines of both sides. When it is full, it halves its largest job by a hash of the
// text, so that both sides keep the same lines, and quiet jobs stay complete.
type sample struct {
	bytes, maxBytes int
	jobs            map[string]*jobSample
	hasMoreJobs     bool
	isFlattened     bool // the receiver mixes the fields of JSON lines with the metadata
}

type jobSample struct {
	entries  []*entry
	bytes    int
	halvings int

	metadataNames map[string]bool // of the trial
	rehashed      int64           // when a new name last changed the hash of JSON lines; Unix ns
}

func (s *sample) add(e *entry) {
	job := s.jobs[e.job()]
	if job == nil {
		if len(s.jobs) == maxJobs {
			s.hasMoreJobs = true
			return
		}
		job = &jobSample{metadataNames: map[string]bool{}}
		s.jobs[e.job()] = job
	}

	if e.side == ours {
		job.recordNames(e)
	}
	s.keepIfSampled(job, e)
	for s.bytes > s.maxBytes {
		s.halveLargestJob()
	}
}

func (j *jobSample) recordNames(e *entry) {
	e.Metadata.Range(func(l labels.Label) {
		if !j.metadataNames[l.Name] && j.halvings > 0 {
			j.rehashed = e.seen
		}
		j.metadataNames[l.Name] = true
	})
}

func (s *sample) keepIfSampled(job *jobSample, e *entry) {
	if s.isSampled(job, e) {
		job.entries = append(job.entries, e)
		job.bytes += e.size()
		s.bytes += e.size()
	}
}

func (s *sample) halveLargestJob() {
	largest := &jobSample{}
	for _, job := range s.jobs {
		if job.bytes > largest.bytes {
			largest = job
		}
	}

	entries := largest.entries
	s.bytes -= largest.bytes
	largest.entries, largest.bytes = nil, 0
	largest.halvings++
	for _, e := range entries {
		s.keepIfSampled(largest, e)
	}
}

// isSampled uses only the parts of a text that every receiver preserves.
func (s *sample) isSampled(job *jobSample, e *entry) bool {
	if job.halvings == 0 {
		return true
	}

	fields := map[string]string{}
	if s.isFlattened && e.side == theirs {
		fields = e.Metadata.Map()
	}
	addFields(fields, e.Text)

	hash := xxhash.Sum64(nil)
	for name, value := range fields {
		if !job.metadataNames[name] && !e.Labels.Has(name) {
			hash += xxhash.Sum64String(value)
		}
	}
	return hash < ^uint64(0)>>job.halvings
}

// listEntries returns all entries in the order of reading.
func (s *sample) listEntries() (all []*entry) {
	for _, name := range slices.Sorted(maps.Keys(s.jobs)) {
		all = append(all, s.jobs[name].entries...)
	}
	slices.SortStableFunc(all, func(a, b *entry) int { return cmp.Compare(a.seen, b.seen) })
	return all
}

func filter(entries []*entry, keep func(*entry) bool) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return !keep(e) })
}
