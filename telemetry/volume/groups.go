package volume

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A Candidate is a family with the sets of labels that a rule might remove from it.
type Candidate struct {
	Names   []string   `json:"names"`
	Without [][]string `json:"without"`
	isGauge bool
}

// podLabels are the usual names of labels that identify a pod or its host.
var podLabels = []string{
	model.InstanceLabel, "pod", "node", "pod_name", "kubernetes_pod_name", "k8s_pod_name", "k8s.pod.name",
	"pod_ip", "container_id", "kubernetes_node",
}

// IdentifiesPod reports whether a label usually identifies a pod or its host.
func IdentifiesPod(label string) bool { return slices.Contains(podLabels, label) }

// The number of families for which rules are proposed at once.
const (
	defaultFamilies = 20
	maxFamilies     = 50
)

// ListCandidates returns the largest families in the counts of all nodes. A limit of 0 means 20.
func ListCandidates(counts []FamilyCount, limit int) (candidates []Candidate) {
	for _, f := range mergeFamilies(counts) {
		// A configuration cannot contain invalid UTF-8.
		if isPrintable(f.Names[0]) {
			candidates = append(candidates, Candidate{Names: f.Names, Without: f.listRemovable(), isGauge: f.IsGauge})
		}
	}
	return candidates[:min(len(candidates), cmp.Or(max(limit, 0), defaultFamilies), maxFamilies)]
}

// listRemovable returns the sets of labels that a rule might remove.
func (f FamilyCount) listRemovable() (sets [][]string) {
	// Quantiles cannot be combined.
	if !f.lacksLabel(model.QuantileLabel) {
		return nil
	}

	if pods := slices.DeleteFunc(slices.Clone(podLabels), f.lacksLabel); len(pods) > 0 {
		sets = append(sets, pods)
	}
	if label, ok := f.findLargestLabel(); ok {
		sets = append(sets, []string{label})
	}
	return sets
}

// isPrintable reports whether a name is valid UTF-8, and was so before it was encoded as JSON.
func isPrintable(name string) bool { return !strings.ContainsRune(name, utf8.RuneError) }

func (f FamilyCount) lacksLabel(name string) bool { return f.Values[name] == 0 }

// findLargestLabel returns the removable label with most values, apart from podLabels.
func (f FamilyCount) findLargestLabel() (name string, ok bool) {
	most := int64(1)
	for _, label := range slices.Sorted(maps.Keys(f.Values)) {
		isReserved := label == model.BucketLabel || strings.HasPrefix(label, "__")
		if !isReserved && isPrintable(label) && !IdentifiesPod(label) && f.Values[label] > most {
			name, most = label, f.Values[label]
		}
	}
	return name, name != ""
}

// A GroupCount describes the series of a Candidate in one Snapshot.
type GroupCount struct {
	Series   int64    `json:"series"`
	Sketches []sketch `json:"sketches"` // of the series that remain, for each element of Without

	HasPreview bool `json:"hasPreview,omitempty"` // the snapshot has outputs of a preview
}

// CountGroups returns a count for each candidate. The groups of different components are distinct,
// because each component sends its own series.
func (s Snapshot) CountGroups(component string, matchers selector.Selector, candidates []Candidate) []GroupCount {
	_, ofSeries := SplitSelector(matchers)
	scan := newRawScan(s, ofSeries)

	index := newFamilyIndex(scan)
	counts := make([]GroupCount, len(candidates))
	builders := make([][]sketchBuilder, len(candidates))
	for i, c := range candidates {
		index.add(i, c.Names)
		builders[i] = make([]sketchBuilder, len(c.Without))
	}

	seed := xxhash.Sum64String(component)
	for name, ids := range scan.listSeries() {
		i, ok := index.find(name)
		if !ok {
			continue
		}

		counts[i].Series++
		for j, without := range candidates[i].Without {
			builders[i][j].add(mixHash(seed + scan.sumHashes(ids, without)))
		}
	}

	for i := range counts {
		for _, b := range builders[i] {
			counts[i].Sketches = append(counts[i].Sketches, newSketch(b.hashes))
		}
	}

	for _, name := range scan.listPreviewed() {
		if i, ok := index.byName[name]; ok {
			counts[i].HasPreview = true
		}
	}
	return counts
}

// sumHashes returns the sum of the hashes of the labels that remain.
func (s *rawScan) sumHashes(ids []uint32, without []string) (sum uint64) {
	for _, id := range ids {
		name, _ := s.Label(id)
		if !slices.ContainsFunc(without, func(removed string) bool { return removed == string(name) }) {
			sum += s.hashes[id]
		}
	}
	return sum
}
