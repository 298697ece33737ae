package deliver

import (
	"encoding/json"
	"slices"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// A restart repeats the windows that were in flight. If they were divided differently, each request
// would mix stored and new items, and a strict receiver would need a request for each series to tell
// them apart. The file windowsFile in the queue's directory therefore lists their records, as JSON.
// The same records give the same parts, and the receiver has stored a part either whole or not at all.
// The file also has the progress of each part, so that a stop repeats only the requests in flight.
//
// The file is only an optimisation. It is ignored if it is invalid; older versions log it as foreign.
const windowsFile = "windows.v1"

// A savedWindow identifies a window.
type savedWindow struct {
	MaxItems int            `json:"max_items"`
	Seqs     []uint64       `json:"records"`
	Parts    []partProgress `json:"parts"`
}

// A windowStore writes the file windowsFile of one queue.
type windowStore struct {
	fs   vfs.FS
	path string
}

// save lists the windows in flight. previous may be nil.
func (s windowStore) save(previous, current *window) {
	var list []savedWindow
	for _, w := range []*window{previous, current} {
		if w == nil {
			continue
		}

		saved := savedWindow{MaxItems: w.maxItems}
		for _, rec := range w.records {
			if rec.isRemainder { // the queue has other items
				s.remove()
				return
			}
			saved.Seqs = append(saved.Seqs, rec.Seq)
		}
		for _, p := range w.parts {
			saved.Parts = append(saved.Parts, *p.delivered.Load())
		}
		list = append(list, saved)
	}

	text, _ := json.Marshal(list) // it has only numbers
	if atomicfile.WriteUnsynced(s.fs, s.path, text) != nil {
		s.remove()
	}
}

func (s windowStore) remove() { _ = s.fs.Remove(s.path) }

// saveProgress saves the windows of a dispatcher that has returned.
func (d *dispatcher) saveProgress() {
	if len(d.flights) > 0 {
		d.windows.save(d.flights[0].window, d.flights[1].window)
	}
}

// loadWindows returns the windows that an earlier process had in flight, if the queue still starts
// with one of them.
func (d *dispatcher) loadWindows() []savedWindow {
	text, err := atomicfile.Read(d.windows.fs, d.windows.path)
	if err != nil {
		return nil
	}

	var list []savedWindow
	isInvalid := func(w savedWindow) bool {
		return w.MaxItems <= 0 || len(w.Seqs) == 0 || slices.Max(w.Seqs) >= d.backlog.endAtOpen
	}
	first, ok := d.peekRecord()
	if ok && json.Unmarshal(text, &list) == nil && !slices.ContainsFunc(list, isInvalid) {
		startsQueue := func(w savedWindow) bool { return w.Seqs[0] == first.Seq }
		if i := slices.IndexFunc(list, startsQueue); i >= 0 {
			return list[i:]
		}
	}

	d.windows.remove()
	return nil
}

// repeatWindow rebuilds a window of an earlier process, or returns nil if a record is missing.
func (d *dispatcher) repeatWindow(saved savedWindow, previous *window) *window {
	b := d.newWindowBuilder()
	for _, seq := range saved.Seqs {
		rec, ok := d.peekRecord()
		for ok && rec.Seq < seq {
			d.backlog.ackRecords([]queuedRecord{d.popRecord()}, false) // a lane had delivered it
			rec, ok = d.peekRecord()
		}

		if !ok || rec.Seq != seq || b.addRecord(rec) != nil {
			d.replay = slices.Concat(b.records, d.replay)
			return nil
		}
		d.popRecord()
	}

	w := d.buildWindow(b, saved.MaxItems, previous)
	if w != nil && len(w.parts) == len(saved.Parts) {
		w.skipDelivered(saved.Parts)
	}
	return w
}

// skipDelivered removes the records that an earlier process has delivered. The checksums differ if
// another version has divided the window in another way.
func (w *window) skipDelivered(saved []partProgress) {
	for i, p := range w.parts {
		n := saved[i].Records
		if n > 0 && n <= len(p.records) && p.progressAfter(n) == saved[i] {
			p.markDelivered(n)
		}
	}
}
