package scrapecache

import (
	"math"
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry"
)

// A dropTable lists the paths on which the sink drops series of one target. An entry refers to a
// row by its index plus one. The rows are counted when the entries change, so that a scrape does no
// work per dropped sample.
type dropTable []dropRow

type dropRow struct {
	drop            accounting.Drop // nil: the row is free
	series, reports int
}

// findRow returns the reference for a series that sink has dropped, or 0 if the sink does not count it.
func (t *dropTable) findRow(sink telemetry.Sink, lset telemetry.Labels) uint8 {
	drop := accounting.FindDrop(sink, lset)
	if drop == nil {
		return 0
	}

	for _, wanted := range [...]accounting.Drop{drop, nil} {
		if i := slices.IndexFunc(*t, func(r dropRow) bool { return r.drop == wanted }); i >= 0 {
			(*t)[i].drop = drop
			return uint8(i + 1)
		}
	}

	if len(*t) == math.MaxUint8 {
		return 0
	}
	*t = append(*t, dropRow{drop: drop})
	return uint8(len(*t))
}

// countEntries sets the series of each row, and frees the unused rows.
func (t dropTable) countEntries(entries []entry) {
	var series [math.MaxUint8 + 1]int
	for i := range entries {
		series[entries[i].drop]++
	}

	for i := range t {
		t[i].series = series[i+1]
		if t[i].series+t[i].reports == 0 {
			t[i].drop = nil
		}
	}
}

// countDrops counts the samples of a committed scrape that the sink has dropped.
func (t dropTable) countDrops(r *Result) {
	if !r.Ended {
		r.Dropped = r.Total - r.Added - r.Limited
	}

	for _, row := range t {
		n := row.reports
		if !r.Ended {
			n += row.series
			r.Dropped -= row.series
		}

		if n > 0 && row.drop != nil {
			row.drop.Count(n)
			r.DroppedLater += n
		}
	}
}

// addReport counts a report series that sink has dropped.
func (t *dropTable) addReport(sink telemetry.Sink, lset telemetry.Labels) {
	if row := t.findRow(sink, lset); row > 0 {
		(*t)[row-1].reports++
	}
}

// resetReports undoes all calls of addReport.
func (t dropTable) resetReports() {
	for i := range t {
		t[i].reports = 0
	}
}
