package operator

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// An earlyFilter holds the keep and drop rules of a job that read only discovered labels, and can
// therefore be evaluated first. Most jobs keep only a few of all pods: an unrelated group is
// dropped in a microsecond, without building its labels.
type earlyFilter []*relabel.Config

// newEarlyFilter selects the rules whose source labels no earlier rule writes. It stops at the
// first rule that may write arbitrary labels.
func newEarlyFilter(rules []*relabel.Config) earlyFilter {
	var out earlyFilter
	written := map[string]bool{}

	isUnknownEarly := func(n model.LabelName) bool {
		return written[string(n)] || !strings.HasPrefix(string(n), model.MetaLabelPrefix)
	}

	for _, r := range rules {
		switch r.Action {
		case relabel.Keep, relabel.Drop:
			if len(r.SourceLabels) > 0 && !slices.ContainsFunc(r.SourceLabels, isUnknownEarly) {
				out = append(out, r)
			}
		case relabel.KeepEqual, relabel.DropEqual:
		case relabel.Replace, relabel.Lowercase, relabel.Uppercase, relabel.HashMod:
			if strings.Contains(r.TargetLabel, "$") {
				return out
			}
			written[r.TargetLabel] = true
		case relabel.LabelMap:
			if !copiesObjectLabels(r) {
				return out
			}
		default:
			return out
		}
	}
	return out
}

// objectLabelsPattern matches the regular expressions that select the discovered labels and
// annotations of objects. The API server rejects such names if they start with an underscore, so
// the part after the prefix is never itself a discovered label.
var objectLabelsPattern = regexp.MustCompile(`^__meta_kubernetes_(endpoints|endpointslice|ingress|namespace|node|pod|service)_(label|annotation)(present)?_\(\.[+*]\)$`)

// copiesObjectLabels reports whether r is the usual rule that gives targets the labels of
// their pods, services or nodes. It writes no discovered label.
func copiesObjectLabels(r *relabel.Config) bool {
	usesFirstGroup := r.Replacement == "$1" || r.Replacement == "${1}"
	return usesFirstGroup && objectLabelsPattern.MatchString(r.Regex.String())
}

// applyToGroup evaluates the rules that read only the group's shared labels. It returns the
// remaining per-target rules, or false if the group is dropped.
func (f earlyFilter) applyToGroup(g *targetGroup) (earlyFilter, bool) {
	var rest earlyFilter
	for _, r := range f {
		switch {
		case hasTargetLabel(g, r.SourceLabels):
			rest = append(rest, r)
		case isDroppedByRule(r, g.Shared, labels.EmptyLabels()):
			return nil, false
		}
	}
	return rest, true
}

// dropsTarget reports whether one of the rules drops a target.
func (f earlyFilter) dropsTarget(shared, own labels.Labels) bool {
	return slices.ContainsFunc(f, func(r *relabel.Config) bool { return isDroppedByRule(r, shared, own) })
}

// hasTargetLabel reports whether any target of g has its own value for one of the labels.
func hasTargetLabel(g *targetGroup, names model.LabelNames) bool {
	for _, own := range g.Targets {
		for _, name := range names {
			if own.Has(string(name)) {
				return true
			}
		}
	}
	return false
}

// isDroppedByRule reports whether the keep or drop rule r drops a target.
func isDroppedByRule(r *relabel.Config, shared, own labels.Labels) bool {
	var buf [4]string
	values := buf[:0]
	for _, name := range r.SourceLabels {
		value := own.Get(string(name))
		if value == "" {
			value = shared.Get(string(name))
		}
		values = append(values, value)
	}

	return r.Regex.MatchString(strings.Join(values, r.Separator)) == (r.Action == relabel.Drop)
}
