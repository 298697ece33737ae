// Package live implements live debugging: it shows users the data that passes through a component.
//
// A component publishes a line for each item to its Feed, and each Watcher receives a random sample
// of the lines. Lines are formatted only on demand, so an unwatched feed costs one pointer load. A
// Flow counts the items whether or not they are watched.
//
//	component ── Publish(line) ──► Feed ──► Watcher ── Take ──► web page
//	          ── Add(n) ─────────► Flow ── Count ──► rates of the graph
//
// Invariant: a watcher never blocks a component. While its buffer is full, lines are counted as
// lost without being formatted.
//
// Invariant: lines contain no terminal control characters, and no line breaks except between the
// rows of Audience.Publish, so data cannot imitate another row.
//
// The zero Feed and the zero Flow are ready to use. A nil Feed is never watched, and a nil Flow
// does not count. Both are safe for concurrent use.
package live

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/accounting"
)

// The types of data that pass through components, as named in the HTTP API.
const (
	Metrics  = "prometheus_metric"
	Profiles = "pyroscope_profile"
	Logs     = "loki_log"
	Targets  = "target"

	OpenTelemetry = "otel" // metrics, logs and traces
)

// A Flow counts the items that a component forwards, such as samples, profiles or targets.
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

// AddForwarded records in the ledger that n items were forwarded with the result err. It adds them
// to Count only if err is nil.
func (f *Flow) AddForwarded(unit accounting.Unit, n int, err error) {
	f.Ledger().AddForwarded(unit, n, err)
	if err == nil {
		f.Add(n)
	}
}

// Add adds n to the count. It is called once per batch, not once per sample.
func (f *Flow) Add(n int) {
	if f != nil {
		f.n.Add(int64(n))
	}
}

// Count returns the total number of items.
func (f *Flow) Count() int64 {
	if f == nil {
		return 0
	}
	return f.n.Load()
}

// A Feed distributes the live debugging lines of one component.
type Feed struct {
	watchers      atomic.Pointer[[]*Watcher] // copy-on-write; nil: no watchers
	initialState  atomic.Pointer[func(publish func(line string))]
	hasNewWatcher atomic.Bool

	mu sync.Mutex // held while watchers is replaced
}

// Watched reports whether f has a watcher.
func (f *Feed) Watched() bool { return f != nil && f.watchers.Load() != nil }

// TakeNewWatcher reports whether a watcher has come since the last call. It is for components that publish
// some items only once.
func (f *Feed) TakeNewWatcher() bool { return f.Watched() && f.hasNewWatcher.Swap(false) }

// Publish sends a line to each watcher, with that watcher's probability. line is called at most once,
// and only if a watcher is selected.
func (f *Feed) Publish(line func() string) {
	if to := f.SelectAudience(); len(to) > 0 {
		to.Publish(line())
	}
}

// An Audience is the set of watchers selected for one line.
type Audience []*Watcher

// SelectAudience selects the watchers for the next line, which the caller must then publish to them. It omits
// watchers that do not sample this line or whose buffer is full.
func (f *Feed) SelectAudience() (to Audience) {
	if f == nil {
		return nil
	}
	list := f.watchers.Load()
	if list == nil {
		return nil
	}

	for _, w := range *list {
		if !w.wantsRequests && w.shouldSample() && w.hasRoom() {
			to = append(to, w)
		}
	}
	return to
}

// Publish sends the watchers a line that may have several rows.
func (a Audience) Publish(rows ...string) {
	text := joinRows(rows)
	for _, w := range a {
		w.addLine(text)
	}
}

// SetInitialState sets the function that publishes the first lines for each new watcher. It is for components
// that otherwise publish only when their state changes.
func (f *Feed) SetInitialState(initialState func(publish func(line string))) {
	if f != nil {
		f.initialState.Store(&initialState)
	}
}

// Watch returns a new watcher that receives each line with the given probability, from 0 to 1. It
// must be closed.
func (f *Feed) Watch(probability float64) *Watcher { return f.WatchSelected(probability, nil) }

// WatchSelected is like Watch, but keeps only lines for which selects returns true. A nil function
// keeps all lines.
func (f *Feed) WatchSelected(probability float64, selects func(line string) bool) *Watcher {
	return f.addWatcher(&Watcher{feed: f, probability: probability, selects: selects})
}

// WatchRequests returns a new watcher that receives the requests of PublishRequest instead of lines.
func (f *Feed) WatchRequests(probability float64) *Watcher {
	return f.addWatcher(&Watcher{feed: f, probability: probability, wantsRequests: true})
}

// PublishRequest sends a whole OTLP request or log entry to the watchers of requests. It is not truncated.
func (f *Feed) PublishRequest(encode func() string) {
	list := f.watchers.Load()
	if list == nil {
		return
	}

	for _, w := range *list {
		if w.wantsRequests && w.shouldSample() && w.hasRoom() {
			w.addLine(encode())
		}
	}
}

func (f *Feed) addWatcher(w *Watcher) *Watcher {
	f.mu.Lock()
	list := []*Watcher{w}
	if old := f.watchers.Load(); old != nil {
		list = append(list, *old...)
	}
	f.watchers.Store(&list)
	f.hasNewWatcher.Store(true)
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

// Limits of a watcher's buffer and of one line.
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

	wantsRequests bool // instead of lines

	mu    sync.Mutex
	lines []string
	bytes int // of lines
	lost  int
}

// Take empties the buffer. It returns the lines received since the last call, and the number that
// were lost because the buffer was full.
func (w *Watcher) Take() (lines []string, lost int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	lines = w.lines
	lost = w.lost
	w.lines = nil
	w.bytes = 0
	w.lost = 0
	return lines, lost
}

// Close stops watching. It is idempotent.
func (w *Watcher) Close() { w.feed.removeWatcher(w) }

// shouldSample decides at random whether w receives the next line.
func (w *Watcher) shouldSample() bool { return w.probability >= 1 || rand.Float64() < w.probability }

// hasRoom reports whether the buffer has room for another line. If not, it counts the line as lost.
func (w *Watcher) hasRoom() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lines) < maxLines && w.bytes < maxBytes {
		return true
	}
	w.lost++
	return false
}

// addLine buffers a line if it passes the filter and there is room.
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

// joinRows sanitises and joins rows, omitting the rest once maxLineBytes is reached.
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

// sanitiseLine truncates text and escapes its line breaks and control characters.
func sanitiseLine(text string) string {
	if len(text) > maxLineBytes {
		head := strings.ToValidUTF8(text[:maxLineBytes], "")
		text = fmt.Sprintf("%s … and %d more bytes", head, len(text)-maxLineBytes)
	}
	return Visible(lineBreaks.Replace(text))
}

var lineBreaks = strings.NewReplacer("\r\n", `\n`, "\n", `\n`, "\r", `\n`)
