package deliver

import (
	"math/bits"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A Splitter divides records by series, so that an Endpoint can send a backlog with more concurrent
// requests than it has lanes. It must be safe for concurrent use.
type Splitter interface {
	// ListRuns appends the runs of rec to list, in order. An error means that rec must stay in its
	// lane.
	ListRuns(list []Run, rec queue.Record) ([]Run, error)

	// Split divides rec into n records. The i-th run of rec goes into the record targets[i]. Split
	// sets only Kind, Items and Payload, which must not share memory with rec.
	//
	// Signal.Post must accept the resulting records of one kind and tenant in one request.
	Split(rec queue.Record, targets []int, n int) ([]queue.Record, error)
}

// A Run is a sequence of items in a record that belong to one series.
type Run struct {
	Series uint64 // equal for items that must arrive in order
	Weight int    // size, in any unit that is the same for all runs of the record
}

// A window is a sequence of records that is regrouped into parts. A series is in one part, so the
// parts can be sent concurrently.
type window struct {
	records  []queuedRecord // without Payload if the parts have pieces of it
	bytes    int            // of the records before they were split
	maxItems int            // of a request
	parts    []*part
	partOf   map[uint64]int32 // index into parts, by series
}

// A part holds the items of some series of a window, in order. It fills one request, unless a single
// series needs more.
type part struct {
	records []queuedRecord // not yet delivered; each has the Seq of the record that it is from
	after   []<-chan struct{}
	done    chan struct{}

	delivered atomic.Pointer[partProgress] // never nil
}

// A partProgress identifies the first records of a part.
type partProgress struct {
	Records  int    `json:"records"`
	Checksum uint64 `json:"checksum"` // of their payloads
}

func newPart() *part {
	p := &part{done: make(chan struct{})}
	p.delivered.Store(&partProgress{})
	return p
}

// progressAfter returns the progress of p after its next n records.
func (p *part) progressAfter(n int) partProgress {
	progress := *p.delivered.Load()
	for _, rec := range p.records[:n] {
		progress.Records++
		progress.Checksum = bits.RotateLeft64(progress.Checksum, 1) ^ xxhash.Sum64(rec.Payload)
	}
	return progress
}

// markDelivered removes the next n records of p.
func (p *part) markDelivered(n int) {
	p.delivered.Store(new(p.progressAfter(n)))
	clear(p.records[:n])
	p.records = p.records[n:]
}

// A requestClass is the same for all records of a request.
type requestClass struct {
	kind   uint8
	tenant string
}

// A seriesSize is the size of one series in a window, in the items of Signal.Open.
type seriesSize struct {
	items float64
	class *requestClass
}

// A windowBuilder collects the records of a window.
type windowBuilder struct {
	splitter Splitter
	open     func(queue.Record) (items int, err error)
	release  func(queuedRecord) // is called with each record that was split, without its Payload

	records []queuedRecord
	runs    [][]int32        // for each record, the series of its runs, as indexes into sizes
	sizes   []seriesSize     // in the order in which the series first occur
	indexOf map[uint64]int32 // into sizes, by series

	// These are reused for each record.
	scratch []Run
	targets []int
}

// addRecord adds a record to the window, unless it returns an error.
func (b *windowBuilder) addRecord(rec queuedRecord) error {
	runs, err := b.splitter.ListRuns(b.scratch[:0], rec.Record)
	if err != nil {
		return err
	}
	b.scratch = runs

	weight := 0
	for _, run := range runs {
		weight += run.Weight
	}
	itemsPerWeight := float64(rec.items) / float64(max(1, weight))
	class := &requestClass{rec.Kind, rec.tenant}

	indexes := make([]int32, len(runs))
	for i, run := range runs {
		index, known := b.indexOf[run.Series]
		if !known {
			index = int32(len(b.sizes))
			b.indexOf[run.Series] = index
			b.sizes = append(b.sizes, seriesSize{class: class})
		}
		b.sizes[index].items += itemsPerWeight * float64(run.Weight)
		indexes[i] = index
	}

	b.records = append(b.records, rec)
	b.runs = append(b.runs, indexes)
	return nil
}

// packSeries returns the part of each series, and the number of parts. It fills the parts in the
// order of sizes, so the series of a target stay together, and equal windows get equal parts.
func packSeries(sizes []seriesSize, maxItems int) (partOf []int32, parts int) {
	type openPart struct {
		index int32
		items float64
	}
	open := map[requestClass]*openPart{}
	var class *requestClass
	var current *openPart

	partOf = make([]int32, len(sizes))
	for i, s := range sizes {
		if s.class != class {
			class = s.class
			current = open[*s.class]
		}
		if current == nil || current.items+s.items > float64(maxItems) {
			current = &openPart{index: int32(parts)}
			open[*class] = current
			parts++
		}

		current.items += s.items
		partOf[i] = current.index
	}
	return partOf, parts
}

// build divides the records into parts of maxItems. Each part waits for the parts of previous,
// which may be nil, with which it shares a series. The window ends before a record that cannot be
// split.
func (b *windowBuilder) build(maxItems int, previous *window) *window {
	partOf, count := packSeries(b.sizes, maxItems)
	w := &window{maxItems: maxItems, partOf: b.indexOf}
	for range count {
		w.parts = append(w.parts, newPart())
	}
	for series, index := range b.indexOf {
		w.partOf[series] = partOf[index]
	}

	for i := range b.records {
		rec := &b.records[i]
		parts := b.listParts(w, b.runs[i], partOf)
		pieces, err := b.splitRecord(*rec, len(parts))
		if err != nil {
			break
		}

		for j, piece := range pieces {
			parts[j].records = append(parts[j].records, piece)
		}
		w.records = b.records[:i+1]
		w.bytes += len(rec.Payload)

		if len(pieces) > 1 {
			rec.Payload = nil
			b.release(*rec)
		}
	}

	if previous != nil {
		w.orderAfter(previous)
	}
	return w
}

// listParts returns the parts that have the series of some runs. It sets b.targets to the index of
// each run's part in that list.
func (b *windowBuilder) listParts(w *window, runs, partOf []int32) []*part {
	var parts []*part
	targetOf := make([]int, len(w.parts)) // 1 + the index into parts; 0: none
	b.targets = b.targets[:0]

	for _, series := range runs {
		index := partOf[series]
		if targetOf[index] == 0 {
			parts = append(parts, w.parts[index])
			targetOf[index] = len(parts)
		}
		b.targets = append(b.targets, targetOf[index]-1)
	}
	return parts
}

// splitRecord divides rec into n pieces, by b.targets.
func (b *windowBuilder) splitRecord(rec queuedRecord, n int) ([]queuedRecord, error) {
	if n == 1 {
		return []queuedRecord{rec}, nil
	}

	list, err := b.splitter.Split(rec.Record, b.targets, n)
	if err != nil {
		return nil, err
	}

	pieces := make([]queuedRecord, len(list))
	for i, content := range list {
		pieces[i], err = rec.withContent(content, b.open)
		if err != nil {
			return nil, err
		}
	}
	return pieces, nil
}

// withContent returns r with the items of content, which are a subset of its own.
func (r queuedRecord) withContent(content queue.Record, open func(queue.Record) (int, error)) (queuedRecord, error) {
	r.Kind = content.Kind
	r.Items = content.Items
	r.Payload = content.Payload
	r.isRemainder = true

	var err error
	r.items, err = open(r.Record)
	return r, err
}

// orderAfter makes each part of w wait for the parts of previous that have one of its series.
func (w *window) orderAfter(previous *window) {
	isOrdered := map[[2]int32]bool{}
	for series, index := range w.partOf {
		earlier, shared := previous.partOf[series]
		pair := [2]int32{index, earlier}
		if shared && !isOrdered[pair] {
			isOrdered[pair] = true
			w.parts[index].after = append(w.parts[index].after, previous.parts[earlier].done)
		}
	}
}

// countJoinable returns how many of the part's first records go into its next request.
func (p *part) countJoinable(maxItems int) int {
	first := p.records[0]
	items := p.records[0].items
	for n, rec := range p.records[1:] {
		items += rec.items

		isSameClass := rec.Kind == first.Kind && rec.tenant == first.tenant
		// A record without items, such as metadata, has a size that the limit does not cover.
		if !isSameClass || rec.items == 0 || items > maxItems {
			return n + 1
		}
	}
	return len(p.records)
}
