// Package volume finds where the series and bytes that a fleet sends come from.
//
//	remote write: Snapshot, Churn ─┐
//	logs and OTLP: Traffic ────────┴─► Builder ─► Report of a node ─► Builder ─► Report with rules
//
// Active series are counted on request, from the table that remote write has anyway. Only a series
// that begins or ends, and each batch of lines or spans, costs an update of a window.
//
// Growth counts only series that are new to the fleet. After a start or a move, a target's first
// successful scrape is its baseline; received and aggregated series use a Baseline. A change of labels
// is churn of the old series and growth of the new ones. A node loses both figures when it stops.
//
// Aggregation rules are proposed in two rounds, because their groups span nodes:
//
//	CountFamilies of each node ─► ListCandidates ─► CountGroups of each node ─► Propose
//
// With users' queries, the client chooses the rules for all metrics. Each of its rounds is a Survey.
//
// Limitations: a node reports its largest MaxRows rows, so small rows of the fleet may be too low.
// The values of a metric's top label are a lower bound if it has over 64 on a node where another label
// has more. Equal aggregates of several tenants count once.
package volume

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// The signals that have labels. OpenTelemetry signals are named after their items.
const (
	Series = "series"
	Lines  = "lines"
)

// The groupings that are not the name of a label.
const (
	ByMetric  = "metric"
	ByTarget  = "target"
	ByStream  = "stream label"
	ByService = "service"
)

// A Query selects the data of a Report.
type Query struct {
	By        string `json:"by,omitempty"`        // a label or a grouping; empty: the usual tables
	Selector  string `json:"selector,omitempty"`  // of series, streams, or the label service
	Component string `json:"component,omitempty"` // the sending component; empty: all
	Limit     int    `json:"limit,omitempty"`     // of the rows in each table; 0: 10, and 20 families
	Propose   bool   `json:"-"`                   // aggregation rules too
}

// MaxRows is the number of rows that a node reports for each table.
const MaxRows = 1000

// A Report describes the data that one or more nodes send.
type Report struct {
	Span   time.Duration `json:"span"` // of changes and traffic: about an hour, or the time since the start
	Tables []Table       `json:"tables"`
	Labels []Label       `json:"labels"` // sorted by number of values, descending
}

// A Table groups the items of a signal, the largest group first.
type Table struct {
	Signal     string `json:"signal"`
	By         string `json:"by"`
	HasChanges bool   `json:"hasChanges,omitempty"` // Added and Ended are known
	Total      Amount `json:"total"`                // of all selected items, including items in no row
	Rows       []Row  `json:"rows"`
}

// An Amount is a number of active series, or the traffic in Report.Span.
type Amount struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes,omitempty"` // before compression
	Added int64 `json:"added,omitempty"` // series that are new to the fleet in Report.Span
	Ended int64 `json:"ended,omitempty"` // series that ended in Report.Span: the churn
}

func (a Amount) plus(b Amount) Amount {
	return Amount{a.Count + b.Count, a.Bytes + b.Bytes, a.Added + b.Added, a.Ended + b.Ended}
}

// Growth returns the change of the number of series.
func (a Amount) Growth() int64 { return a.Added - a.Ended }

// A Row sums the items with certain labels.
type Row struct {
	Labels labels.Labels `json:"labels"`
	Amount
	Saving

	// Only for the largest metrics:
	LabelBytes int64  `json:"labelBytes,omitempty"` // of the names and values of the labels of all its series
	TopLabel   *Label `json:"topLabel,omitempty"`   // its label with most values, if one has several

	// OtherLabels is only sent between nodes. One of them may have most values in the fleet.
	OtherLabels []*Label `json:"otherLabels,omitempty"`
}

// A Saving describes how to drop some items.
type Saving struct {
	Share   float64 `json:"share"`             // of Table.Total
	ShareOf string  `json:"shareOf,omitempty"` // "bytes" or the signal
	Rule    string  `json:"rule,omitempty"`    // empty if a rule cannot express the selector
	Example string  `json:"example,omitempty"` // labels that Rule drops

	ExampleOTLP string `json:"exampleOTLP,omitempty"` // the same for a filter
}

// A Label counts the values of one label.
type Label struct {
	Signal string `json:"signal"`
	Name   string `json:"name"`
	Values int64  `json:"values"` // an estimate if several nodes have more than 1,024 together
	Count  int64  `json:"count"`  // of the items that have the label
	Saving

	Sketch sketch `json:"sketch,omitempty"` // only between nodes
}

// A Builder sums the data of one node, or the reports of several.
type Builder struct {
	query    Query
	selector selector.Selector
	span     time.Duration
	tables   map[tableKey]*table
	labels   map[tableKey]*Label
}

type tableKey struct{ signal, by string }

type table struct {
	hasChanges bool
	total      Amount
	rows       map[labels.Labels]Amount
	details    map[labels.Labels]*metricDetail
}

func (t *table) addRow(lset labels.Labels, a Amount) { t.rows[lset] = t.rows[lset].plus(a) }

// NewBuilder returns an empty Builder. It fails if the selector is invalid.
func NewBuilder(q Query) (*Builder, error) {
	s, err := selector.Parse(q.Selector)
	if q.By == model.MetricNameLabel {
		q.By = ByMetric
	}
	return &Builder{query: q, selector: s, tables: map[tableKey]*table{}, labels: map[tableKey]*Label{}}, err
}

func (b *Builder) openTable(signal, by string) *table {
	key := tableKey{signal, by}
	if b.tables[key] == nil {
		b.tables[key] = &table{rows: map[labels.Labels]Amount{}, details: map[labels.Labels]*metricDetail{}}
	}
	return b.tables[key]
}

func (b *Builder) addLabel(l Label) {
	key := tableKey{l.Signal, l.Name}
	sum := b.labels[key]
	if sum == nil {
		b.labels[key] = &l
		return
	}
	sum.merge(l)
}

// merge adds the values and items of the same label elsewhere.
func (l *Label) merge(other Label) {
	l.Count += other.Count
	l.Sketch = newSketch(slices.Concat(l.Sketch, other.Sketch))
	l.Values = min(max(l.Sketch.estimate(), l.Values, other.Values), l.Values+other.Values)
}

// AddReport adds the result of another Builder's BuildPart.
func (b *Builder) AddReport(r Report) {
	b.span = max(b.span, r.Span)
	for _, t := range r.Tables {
		sum := b.openTable(t.Signal, t.By)
		sum.total = sum.total.plus(t.Total)
		sum.hasChanges = t.HasChanges
		for _, row := range t.Rows {
			sum.addRow(row.Labels, row.Amount)
			sum.addDetail(row.Labels, row.LabelBytes, slices.Concat(row.OtherLabels, []*Label{row.TopLabel}))
		}
	}

	for _, l := range r.Labels {
		b.addLabel(l)
	}
}

// maxLabels is the number of labels that a node reports.
const maxLabels = 100

// BuildPart returns the report of one node.
func (b *Builder) BuildPart() Report { return b.buildReport(MaxRows, maxLabels) }

// Build returns the final report, with rules.
func (b *Builder) Build() Report {
	limit := cmp.Or(max(b.query.Limit, 0), 10)
	r := b.buildReport(limit, limit)

	totals := map[string]int64{}
	for _, t := range r.Tables {
		totals[t.Signal] = t.Total.Count
		for i := range t.Rows {
			row := &t.Rows[i]
			row.OtherLabels = nil
			if row.TopLabel != nil {
				row.TopLabel.Sketch = nil
			}

			row.Saving = b.suggestForRow(t.Signal, row.Labels)
			row.Share = float64(cmp.Or(row.Bytes, row.Count)) / float64(cmp.Or(t.Total.Bytes, t.Total.Count, 1))
			row.ShareOf = t.Signal
			if t.Total.Bytes > 0 {
				row.ShareOf = "bytes"
			}
		}
	}

	for i := range r.Labels {
		l := &r.Labels[i]
		l.Sketch = nil
		if l.Count < totals[l.Signal] && !identifiesTarget(l.Name) {
			l.Saving = b.suggestRule(labels.MustNewMatcher(labels.MatchRegexp, l.Name, ".+"))
		}
		l.Share = float64(l.Count) / float64(max(totals[l.Signal], 1))
		l.ShareOf = l.Signal
	}

	r.Tables = slices.DeleteFunc(r.Tables, func(t Table) bool { return len(t.Rows) == 0 })
	return r
}

func (b *Builder) buildReport(rows, names int) Report {
	r := Report{Span: b.span, Tables: []Table{}, Labels: []Label{}}
	for key, t := range b.tables {
		out := Table{Signal: key.signal, By: key.by, HasChanges: t.hasChanges, Total: t.total}
		for lset, a := range t.rows {
			row := Row{Labels: lset, Amount: a}
			t.details[lset].fillRow(&row)
			out.Rows = append(out.Rows, row)
		}
		slices.SortFunc(out.Rows, func(a, b Row) int {
			return cmp.Or(
				cmp.Compare(b.Bytes, a.Bytes),
				cmp.Compare(b.Count, a.Count),
				cmp.Compare(b.Ended, a.Ended),
				labels.Compare(a.Labels, b.Labels),
			)
		})
		out.Rows = out.Rows[:min(len(out.Rows), rows)]
		r.Tables = append(r.Tables, out)
	}

	rank := func(name string) int { return -slices.Index([]string{ByTarget, "job", ByMetric, Lines, Series}, name) }
	slices.SortFunc(r.Tables, func(a, b Table) int {
		return cmp.Or(rank(a.Signal)-rank(b.Signal), cmp.Compare(b.Signal, a.Signal), rank(a.By)-rank(b.By))
	})

	for _, l := range b.labels {
		r.Labels = append(r.Labels, *l)
	}
	slices.SortFunc(r.Labels, func(a, b Label) int {
		return cmp.Or(cmp.Compare(b.Values, a.Values), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Signal, b.Signal))
	})
	r.Labels = r.Labels[:min(len(r.Labels), names)]
	return r
}

// Name returns the labels of a row as a table of the given grouping shows them.
func (r Row) Name(by string) string {
	switch by {
	case ByMetric:
		return r.Labels.Get(model.MetricNameLabel)
	case ByTarget:
		return r.Labels.Get("instance") + " (" + r.Labels.Get("job") + ")"
	case ByStream:
		text := r.Labels.String()
		return text[1 : len(text)-1]
	}
	return cmp.Or(r.Labels.Get(by), "(none)")
}

// identifiesTarget reports whether all scraped series have a label, so that no rule should drop by it.
func identifiesTarget(label string) bool {
	return label == model.JobLabel || label == model.InstanceLabel
}
