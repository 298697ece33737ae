package volume

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A FamilyCount describes the series of a metric family in one Snapshot, or in all.
type FamilyCount struct {
	Names  []string         `json:"names"` // sorted
	Series int64            `json:"series"`
	Values map[string]int64 `json:"values"` // by label; of several snapshots, the maximum

	IsGauge bool `json:"isGauge,omitempty"` // see Snapshot.Gauges
}

// A familyKey identifies a family. The metric x, such as a summary's quantiles, is not a part of
// the family of x_sum.
type familyKey struct {
	stem    string
	isParts bool
}

func findFamily(name string) familyKey {
	stem := aggregation.TrimHistogramSuffix(name)
	return familyKey{stem: stem, isParts: stem != name}
}

// SplitSelector separates the matchers that select families from those that select their series. A
// rule takes whole histograms, so it leaves out the matchers of le.
func SplitSelector(s selector.Selector) (ofNames, ofSeries selector.Selector) {
	for _, m := range s {
		switch m.Name {
		case model.MetricNameLabel:
			ofNames = append(ofNames, m)
		case model.BucketLabel:
		default:
			ofSeries = append(ofSeries, m)
		}
	}
	return ofNames, ofSeries
}

// A rawScan lists the selected series of a Snapshot that a new aggregation rule can take.
type rawScan struct {
	seriesScan
	hashes     []uint64 // by the number of a label; 0 until it is examined
	isName     []bool
	isExcluded []bool
	listsAll   bool // including aggregates, previews and the reports of scrapes

	excludedNames map[uint32]bool // of the selected series that listSeries has left out
}

func newRawScan(s Snapshot, matchers selector.Selector) *rawScan {
	return &rawScan{
		Snapshot:      s,
		matchers:      matchers,
		labels:        make([]scannedLabel, s.Labels),
		hashes:        make([]uint64, s.Labels),
		isName:        make([]bool, s.Labels),
		isExcluded:    make([]bool, s.Labels),
		excludedNames: map[uint32]bool{},
	}
}

func (s *rawScan) classifyLabel(id uint32) {
	name, value := s.Label(id)
	s.hashes[id] = mixHash(xxhash.Sum64(name)+3*xxhash.Sum64(value)) | 1
	s.isName[id] = string(name) == model.MetricNameLabel

	text := string(value)
	if s.isName[id] {
		s.isExcluded[id] = aggregation.IsScrapeReport(text) || strings.HasSuffix(text, aggregation.PreviewSuffix)
	} else {
		s.isExcluded[id] = aggregation.IsMark(text)
	}
}

// listSeries yields the number of the name of each series, and the numbers of all its labels.
func (s *rawScan) listSeries() iter.Seq2[uint32, []uint32] {
	required := s.countRequired()
	return func(yield func(uint32, []uint32) bool) {
		for ids := range s.Series {
			nameAt := -1
			found := 0
			var isRejected, isExcluded bool
			for i, id := range ids {
				if s.hashes[id] == 0 {
					s.classifyLabel(id)
				}
				if s.isName[id] {
					nameAt = i
				}

				l := s.examineLabel(id)
				found += int(l.required)
				isRejected = isRejected || l.rejects
				isExcluded = isExcluded || s.isExcluded[id]
			}

			switch {
			case nameAt < 0 || isRejected || found < required:
			case isExcluded && !s.listsAll:
				s.excludedNames[ids[nameAt]] = true
			case !yield(ids[nameAt], ids):
				return
			}
		}
	}
}

// listPreviewed returns the metrics of which listSeries has seen a preview.
func (s *rawScan) listPreviewed() (names []string) {
	for id := range s.excludedNames {
		if name, ok := strings.CutSuffix(s.readValue(id), aggregation.PreviewSuffix); ok {
			names = append(names, name)
		}
	}
	return names
}

func (s *rawScan) readValue(id uint32) string {
	_, value := s.Label(id)
	return string(value)
}

// maxCountedFamilies is the number of families that a node reports for each snapshot.
const maxCountedFamilies = 100

// CountFamilies returns the largest families that a selector selects.
func (s Snapshot) CountFamilies(matchers selector.Selector) []FamilyCount {
	ofNames, ofSeries := SplitSelector(matchers)
	scan := newRawScan(s, ofSeries)

	byName := map[uint32]int64{}
	for name := range scan.listSeries() {
		byName[name]++
	}

	var metrics []FamilyCount
	for id, n := range byName {
		name := scan.readValue(id)
		metrics = append(metrics, FamilyCount{Names: []string{name}, Series: n, IsGauge: s.isGauge(name)})
	}

	isSelected := func(name string) bool { return ofNames.Matches(labels.FromStrings(model.MetricNameLabel, name)) }
	families := slices.DeleteFunc(mergeFamilies(metrics), func(f FamilyCount) bool {
		return !slices.ContainsFunc(f.Names, isSelected)
	})
	families = families[:min(len(families), maxCountedFamilies)]

	scan.countValues(families)
	return families
}

// countValues sets the Values of the families.
func (s *rawScan) countValues(families []FamilyCount) {
	index := newFamilyIndex(s)
	seen := make([][]uint64, len(families)) // a bit for each label
	for i, f := range families {
		index.add(i, f.Names)
		seen[i] = make([]uint64, s.Labels/64+1)
	}

	for name, ids := range s.listSeries() {
		i, ok := index.find(name)
		if !ok {
			continue
		}

		for _, id := range ids {
			if bit := uint64(1) << (id % 64); seen[i][id/64]&bit == 0 {
				seen[i][id/64] |= bit
				label, _ := s.Label(id)
				families[i].Values[string(label)]++
			}
		}
	}
}

// A familyIndex finds the position of a series' family in a list.
type familyIndex struct {
	scan   *rawScan
	byName map[string]int
}

func newFamilyIndex(s *rawScan) familyIndex { return familyIndex{s, map[string]int{}} }

func (x familyIndex) add(position int, names []string) {
	for _, name := range names {
		x.byName[name] = position
	}
}

func (x familyIndex) find(name uint32) (position int, ok bool) {
	_, value := x.scan.Label(name)
	position, ok = x.byName[string(value)]
	return position, ok
}

// mergeFamilies merges the counts of each family, and sorts the largest first.
func mergeFamilies(counts []FamilyCount) []FamilyCount {
	sums := map[familyKey]FamilyCount{}
	for _, c := range counts {
		if len(c.Names) == 0 {
			continue
		}

		key := findFamily(c.Names[0])
		sum, ok := sums[key]
		if !ok {
			sum.Values = map[string]int64{}
		}
		sum.Series += c.Series
		sum.IsGauge = sum.IsGauge || c.IsGauge
		sum.Names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sum.Names, c.Names))))
		for label, n := range c.Values {
			sum.Values[label] = max(sum.Values[label], n)
		}
		sums[key] = sum
	}

	return slices.SortedFunc(maps.Values(sums), func(a, b FamilyCount) int {
		return cmp.Or(cmp.Compare(b.Series, a.Series), slices.Compare(a.Names, b.Names))
	})
}

// Select returns the first series that a selector selects.
func (s Snapshot) Select(matchers selector.Selector, limit int) (list []labels.Labels) {
	scan := newRawScan(s, matchers)
	scan.listsAll = true

	for _, ids := range scan.listSeries() {
		if len(list) == limit {
			break
		}
		list = append(list, s.ReadLabels(ids...))
	}
	return list
}
