package volume

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// maxDetailedMetrics is the number of metrics of a snapshot whose labels are counted.
const maxDetailedMetrics = 100

// maxOtherValues limits the values of the labels that a node reports beside the top label of a metric.
const maxOtherValues = 64

// A metricDetail describes the labels of one metric.
type metricDetail struct {
	labelBytes int64
	candidates map[string]*Label // by name
}

func (t *table) addDetail(row labels.Labels, labelBytes int64, candidates []*Label) {
	if labelBytes == 0 {
		return
	}

	d := t.details[row]
	if d == nil {
		d = &metricDetail{candidates: map[string]*Label{}}
		t.details[row] = d
	}
	d.labelBytes += labelBytes

	for _, l := range candidates {
		if l == nil {
			continue
		}
		if d.candidates[l.Name] == nil {
			d.candidates[l.Name] = &Label{Signal: Series, Name: l.Name}
		}
		d.candidates[l.Name].merge(*l)
	}
}

// fillRow sets the details of a row. d may be nil.
func (d *metricDetail) fillRow(row *Row) {
	if d == nil {
		return
	}
	row.LabelBytes = d.labelBytes
	row.TopLabel = findTopLabel(d.candidates)

	for _, name := range slices.Sorted(maps.Keys(d.candidates)) {
		isTop := row.TopLabel != nil && row.TopLabel.Name == name
		if l := d.candidates[name]; !isTop && l.Values <= maxOtherValues {
			row.OtherLabels = append(row.OtherLabels, l)
		}
	}
}

// findTopLabel returns a copy of the label with most values, or nil if none has several.
func findTopLabel(byName map[string]*Label) *Label {
	if len(byName) == 0 {
		return nil
	}

	top := *slices.MinFunc(slices.Collect(maps.Values(byName)), func(a, b *Label) int {
		return cmp.Or(cmp.Compare(b.Values, a.Values), cmp.Compare(a.Name, b.Name))
	})
	if top.Values < 2 {
		return nil
	}

	top.Sketch = newSketch(slices.Clone(top.Sketch))
	return &top
}

// A metricTally counts the labels of one metric in a snapshot.
type metricTally struct {
	labelBytes int64
	seen       []uint64 // a bit for each label
	values     labelTally
}

func (m *metricTally) addSeries(s Snapshot, ids []uint32) {
	for _, id := range ids {
		name, value := s.Label(id)
		m.labelBytes += int64(len(name) + len(value))

		if bit := uint64(1) << (id % 64); m.seen[id/64]&bit == 0 {
			m.seen[id/64] |= bit
			m.values.addValue(name, value, 0)
		}
	}
}

// addDetails adds the details of the metrics whose names have the given numbers. It must follow
// countSeries.
func (s *seriesScan) addDetails(t *table, names []uint32) {
	tallies := make([]metricTally, len(names))
	positions := make([]uint8, len(s.labels)) // in tallies, plus one
	for i, id := range names {
		tallies[i] = metricTally{seen: make([]uint64, len(s.labels)/64+1), values: labelTally{}}
		positions[id] = uint8(i + 1)
	}

	required := s.countRequired()
	for ids := range s.Series {
		at := slices.IndexFunc(ids, func(id uint32) bool { return positions[id] > 0 })
		if at >= 0 && s.isSelected(ids, required) {
			tallies[positions[ids[at]]-1].addSeries(s.Snapshot, ids)
		}
	}

	for i, m := range tallies {
		delete(m.values, model.MetricNameLabel)
		t.addDetail(s.ReadLabels(names[i]), m.labelBytes, slices.Collect(maps.Values(m.values)))
	}
}

// isSelected reports whether the matchers select a series. required is the result of countRequired.
func (s *seriesScan) isSelected(ids []uint32, required int) bool {
	for _, id := range ids {
		l := s.examineLabel(id)
		if l.rejects {
			return false
		}
		required -= int(l.required)
	}
	return required <= 0
}
