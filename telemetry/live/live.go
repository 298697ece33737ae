// Package live lets people see what passes through a component, while it
// passes.
//
// A component says things into its Feed, a line for each; whoever watches the
// feed gets a share of them. While nobody watches, a feed costs the component
// one load of a pointer: lines are made only for somebody who wants them. A
// Flow counts what passes, watched or not.
//
//	component ── Say(line) ──► Feed ──► Watcher ── Take ──► web page
//	          ── Add(n) ─────► Flow ── Count ──► rates of the graph
//
// Invariant: a watcher never holds a component up. What it does not take in
// time is dropped, and counted; then lines are not even made.
// Invariant: lines hold nothing that steers a terminal, and no line break but
// those between the rows of Audience.Say. So data cannot look like another row.
//
// The zero Feed and the zero Flow are ready to use; a nil one is never watched
// and counts nothing. Any number of goroutines may use them.
package live

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/internal/accounting"
)

// What may pass through a component. The HTTP API calls it so.
const (
	Metrics  = "prometheus_metric"
	Profiles = "pyroscope_profile"
	Logs     = "loki_log"
	Targets  = "target"

	OpenTelemetry = "otel" // metrics, logs and traces
)

// A Flow counts what a component passes on: samples, profiles or targets.
type Flow struct {
	n      atomic.Int64
	ledger *accounting.Ledger
}

// NewFlow returns a Flow with a ledger.
func NewFlow() *Flow { return &Flow{ledger: accounting.NewLedger()} }

// Ledger returns the accounts of the component. It is nil unless f comes from NewFlow.
func (f *Flow) Ledger() *accounting.Ledger {
	if f == nil {
		return nil
	}
	return f.ledger
}

// AddForwarded counts n items for which the next component has returned err, also in the ledger.
func (f *Flow) AddForwarded(unit accounting.Unit, n int, err error) {
	if f.Ledger().AddForwarded(unit, n, err); err == nil {
		f.Add(n)
	}
}

// Add counts n more. It is called once per batch, not once per sample.
func (f *Flow) Add(n int) {
	if f != nil {
		f.n.Add(int64(n))
	}
}

// Count returns how many there were.
func (f *Flow) Count() int64 {
	if f == nil {
		return 0
	}
	return f.n.Load()
}

// A Feed is what one component says.
type Feed struct {
	watchers     atomic.Pointer[[]*Watcher] // nil: nobody watches; never changed, but replaced
	initialState atomic.Pointer[func(publish func(line string))]

	mu sync.Mutex // held while watchers is replaced
}

// Watched reports whether anybody is watching.
func (f *Feed) Watched() bool { return f != nil && f.watchers.Load() != nil }

// Say gives a line to those who watch, each with the probability that it asked
// for. line is called at most once, and only if somebody gets it.
func (f *Feed) Say(line func() string) {
	if to := f.Ask(); len(to) > 0 {
		to.Say(line())
	}
}

// An Audience is those who get one line.
type Audience []*Watcher

// Ask returns who gets the next line, which the caller then has to say: nobody,
// if nobody watches, wants this one or has room for it.
func (f *Feed) Ask() (to Audience) {
	if f == nil {
		return nil
	}
	list := f.watchers.Load()
	if list == nil {
		return nil
	}
	for _, w := range *list {
		if w.shouldSample() && w.hasRoom() {
			to = append(to, w)
		}
	}
	return to
}

// Say gives them a line that may have several rows.
func (a Audience) Say(rows ...string) {
	text := joinRows(rows)
	for _, w := range a {
		w.addLine(text)
	}
}

// Greet sets what those who begin to watch are told first: the state of a
// component that has something to say only when it changes.
func (f *Feed) Greet(initialState func(publish func(line string))) {
	if f != nil {
		f.initialState.Store(&initialState)
	}
}

// Watch returns a new watcher that gets a line with this probability, from 0 to
// 1. It must be closed.
func (f *Feed) Watch(probability float64) *Watcher { return f.WatchSelected(probability, nil) }

// WatchSelected is like Watch for the lines that selects accepts. Nil accepts all.
func (f *Feed) WatchSelected(probability float64, selects func(line string) bool) *Watcher {
	w := &Watcher{feed: f, probability: probability, selects: selects}
	f.mu.Lock()
	list := []*Watcher{w}
	if old := f.watchers.Load(); old != nil {
		list = append(list, *old...)
	}
	f.watchers.Store(&list)
	f.mu.Unlock()
	if initialState := f.initialState.Load(); initialState != nil {
		(*initialState)(func(line string) {
			if w.shouldSample() {
				w.addLine(sanitiseLine(line))
			}
		})
	}
	return w
}

// removeWatcher takes w off the list.
func (f *Feed) removeWatcher(w *Watcher) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.watchers.Load()
	if old == nil {
		return
	}
	list := slices.DeleteFunc(slices.Clone(*old), func(other *Watcher) bool { return other == w })
	if len(list) == 0 {
		f.watchers.Store(nil)
		return
	}
	f.watchers.Store(&list)
}

// What a watcher keeps between two Takes, and of one line.
const (
	maxLines     = 10_000
	maxBytes     = 4 << 20
	maxLineBytes = 64 << 10
)

// A Watcher collects lines of a feed.
type Watcher struct {
	feed        *Feed
	probability float64
	selects     func(string) bool

	mu    sync.Mutex
	lines []string
	bytes int // of lines
	lost  int
}

// Take returns the lines that came since the last Take, and how many more there
// would have been had they not come too fast.
func (w *Watcher) Take() (lines []string, lost int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines, lost = w.lines, w.lost
	w.lines, w.bytes, w.lost = nil, 0, 0
	return lines, lost
}

// Close ends watching; once more does nothing.
func (w *Watcher) Close() { w.feed.removeWatcher(w) }

// shouldSample decides about one line.
func (w *Watcher) shouldSample() bool { return w.probability >= 1 || rand.Float64() < w.probability }

// hasRoom reports whether another line may come, and counts one that may not.
func (w *Watcher) hasRoom() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lines) < maxLines && w.bytes < maxBytes {
		return true
	}
	w.lost++
	return false
}

// addLine keeps a line if there is room.
func (w *Watcher) addLine(line string) {
	if w.selects != nil && !w.selects(line) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lines) == maxLines || w.bytes+len(line) > maxBytes {
		w.lost++
		return
	}
	w.lines = append(w.lines, line)
	w.bytes += len(line)
}

// joinRows returns rows as one text that is not too long.
func joinRows(rows []string) string {
	if len(rows) == 1 {
		return sanitiseLine(rows[0])
	}
	var b strings.Builder
	for i, row := range rows {
		if i > 0 {
			b.WriteByte('\n')
		}
		if b.Len() >= maxLineBytes {
			fmt.Fprintf(&b, "… and %d more rows", len(rows)-i)
			break
		}
		b.WriteString(sanitiseLine(row))
	}
	return b.String()
}

// sanitiseLine returns text as a line that is not too long.
func sanitiseLine(text string) string {
	if len(text) > maxLineBytes {
		text = fmt.Sprintf("%s … and %d more bytes", strings.ToValidUTF8(text[:maxLineBytes], ""), len(text)-maxLineBytes)
	}
	return Visible(lineBreaks.Replace(text))
}

var lineBreaks = strings.NewReplacer("\r\n", `\n`, "\n", `\n`, "\r", `\n`)
