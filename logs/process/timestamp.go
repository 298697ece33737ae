package process

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/logs/timestamps"
)

// Timestamp sets the time of a line from an extracted value.
type Timestamp struct {
	Source      string
	Format      string   // see package timestamps
	Fallbacks   []string // formats to try if that fails
	Location    string
	OnFailure   string // fudge or skip
	OnDuplicate string // fudge or keep
}

func (t Timestamp) declareValues(n *valueUsage) { n.markRead(t.Source) }

func (t Timestamp) compile(b *builder) error {
	switch {
	case t.Source == "":
		return errors.New("source is empty: name the value that has the time")
	case t.OnFailure != "fudge" && t.OnFailure != "skip":
		return fmt.Errorf("action_on_failure %q is unknown: use fudge or skip", t.OnFailure)
	case t.OnDuplicate != "fudge" && t.OnDuplicate != "keep":
		return fmt.Errorf("action_on_duplicate_timestamp %q is unknown: use fudge or keep", t.OnDuplicate)
	}

	d := &timestampStage{
		cfg:   t,
		step:  len(b.steps),
		slot:  b.findSlot(t.Source),
		index: b.numTimestamps,
		fudge: t.OnFailure == "fudge",
		keep:  t.OnDuplicate == "keep",
	}
	for _, format := range append([]string{t.Format}, t.Fallbacks...) {
		f, err := timestamps.NewFormat(format, t.Location)
		if err != nil {
			return err
		}
		if f.Coarse() {
			b.warn("stage.timestamp has a format that names neither day nor hour, so it reads no time; "+
				"write a layout such as 2006-01-02T15:04:05", "format", format)
		}
		d.formats = append(d.formats, f)
	}

	b.numTimestamps++
	b.addStep(d)
	return nil
}

type timestampStage struct {
	cfg               Timestamp
	step, slot, index int
	formats           []*timestamps.Format
	fudge, keep       bool
}

// A timestampHistory holds the recent times that one stage has set for lines with the same labels.
type timestampHistory struct {
	mu      sync.Mutex
	history timestamps.History
	usedAt  time.Time
}

func (t *timestampStage) processLine(l *line) verdict {
	last := &l.set.timestamps[t.index]
	ns, ok := t.parseTime(l)
	if !ok && !t.fudge {
		return nextStep
	}

	last.mu.Lock()
	last.usedAt = l.w.now()
	first := last.history.Empty()
	switch {
	case ok && t.keep:
		last.history.Record(ns)
	case ok:
		ns = last.history.Assign(ns)
	case !first:
		ns = last.history.Advance()
	}
	last.mu.Unlock()

	if first {
		if !ok {
			l.undated = last
			return nextStep
		}
		l.w.backdateLines(last, ns)
	}
	l.entry.Time = ns
	return nextStep
}

// An undatedLine precedes the first line of its stream that has a parsed timestamp. With the time
// of reading it would be by far the newest, and receivers reject lines that are much older than the
// newest.
type undatedLine struct {
	out  int // index in workspace.out
	last *timestampHistory
}

// backdateLines gives the undated lines of a stream times just before that of the next line.
func (w *workspace) backdateLines(last *timestampHistory, ns int64) {
	for _, u := range slices.Backward(w.undated) {
		if u.last == last {
			ns--
			w.out[u.out].Time = ns
		}
	}
}

// parseTime parses the source value with the first format that fits. It counts a failure and
// returns false.
func (t *timestampStage) parseTime(l *line) (int64, bool) {
	v, ok := l.getText(t.slot)
	if !ok {
		l.countError(t.step, func() string {
			return fmt.Sprintf("no earlier stage has extracted the value %q", t.cfg.Source)
		})
		return 0, false
	}

	now := l.w.now()
	for _, f := range t.formats {
		if ns, ok := f.Parse(v, now); ok {
			if ns == now.UnixNano() { // The current time replaces a future date; lines must not share it.
				ns = l.w.nextTimestamp()
			}
			return ns, true
		}
	}

	l.countError(t.step, func() string {
		problem := fmt.Sprintf("cannot parse the time %.40q with the format %q", v, t.cfg.Format)
		if t.formats[0].NamesZone() {
			problem += "; if the name of its zone is rare or ambiguous, set location"
		}
		return problem
	})
	return 0, false
}
