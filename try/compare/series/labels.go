package series

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	nameLabel     = "__name__"
	jobLabel      = "job"
	instanceLabel = "instance"

	// An output of prometheus.aggregate has this label value, which the random name of a run may follow.
	aggregated = "aggregated"
	runSuffix  = "-[a-z2-7]{9}[a-z0-9]*"
)

var (
	runName = regexp.MustCompile("^" + aggregated + runSuffix + "$")

	// replicaLabels differ between collectors by design, and receivers usually remove them.
	replicaLabels = []string{"__replica__", "prometheus_replica"}

	// receiverLabels are the usual labels that Mimir, Thanos and VictoriaMetrics add or remove. Any other
	// label cannot be told from an external label that divvy would lose.
	receiverLabels = slices.Concat(replicaLabels, []string{
		"__tenant_id__", "__type__", "__unit__", "receive", "receive_cluster", "receive_replica", "replica",
		"tenant_id", "vm_account_id", "vm_project_id",
	})
)

// findIgnoredLabels returns the labels of a job that only the receiver or the replica explains.
func findIgnoredLabels(ours, theirs []*summary) (ignored []string) {
	for _, name := range receiverLabels {
		a, b := collectValues(ours, name), collectValues(theirs, name)
		isUnused := func(values map[string]bool) bool { return len(values) == 0 || (len(values) == 1 && values[""]) }
		if isUnused(a) && isUnused(b) {
			continue
		}

		isAdded := isUnused(a) && !b[""]
		isRemoved := isUnused(b) && !a[""]
		isInternal := strings.HasPrefix(name, "__") || slices.Contains(replicaLabels, name)
		if isAdded || isRemoved || isInternal {
			ignored = append(ignored, name)
		}
	}
	return ignored
}

// normalize removes labels and sorts the series. Of series that become equal, the longest remains.
func normalize(list []*summary, ignored []string) []*summary {
	if len(ignored) > 0 {
		for _, s := range list {
			s.labels = removeLabels(s.labels, ignored...)
		}
	}

	slices.SortFunc(list, func(a, b *summary) int { return cmp.Or(compareLabels(a, b), b.count-a.count) })
	return slices.CompactFunc(list, func(a, b *summary) bool { return labels.Equal(a.labels, b.labels) })
}

func removeRunName(set labels.Labels) labels.Labels {
	result := set
	set.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Value, aggregated) && runName.MatchString(l.Value) {
			result = labels.NewBuilder(result).Set(l.Name, aggregated).Labels()
		}
	})
	return result
}

func isAggregate(set labels.Labels) (found bool) {
	set.Range(func(l labels.Label) { found = found || l.Value == aggregated })
	return found
}

func removeLabels(set labels.Labels, names ...string) labels.Labels {
	return labels.NewBuilder(set).Del(names...).Labels()
}

// listUnmatched returns the names of the labels of a that b lacks, or has with another value.
func listUnmatched(a, b labels.Labels) (names []string) {
	a.Range(func(l labels.Label) {
		if b.Get(l.Name) != l.Value {
			names = append(names, l.Name)
		}
	})
	return names
}

func isSubset(a, b labels.Labels) bool { return len(listUnmatched(a, b)) == 0 }

// contradicts reports whether a and b have different values for a label other than that of a replica.
func contradicts(a, b labels.Labels) bool {
	return slices.ContainsFunc(listUnmatched(removeLabels(a, replicaLabels...), b), b.Has)
}

func intersect(a, b labels.Labels) labels.Labels {
	if names := listUnmatched(a, b); len(names) > 0 {
		return removeLabels(a, names...)
	}
	return a
}

func listDifferentLabels(a, b labels.Labels) []string {
	names := append(listUnmatched(a, b), listUnmatched(b, a)...)
	slices.Sort(names)
	return slices.Compact(names)
}
