package lines

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// Labels have no declared meaning, so their usual names identify hosts and sources.
var (
	hostLabel   = regexp.MustCompile(`(^|_)(host|node|instance|server|machine)(_?name|_id|_ip)?$`)
	siteLabel   = regexp.MustCompile(`(^|_)(cluster|env|environment|region|zone|dc|datacenter|site)(_name)?$`)
	podLabel    = regexp.MustCompile(`(^|_)(pod|container)(_name|_id|_uid)?$`)
	sourceLabel = regexp.MustCompile(`^(filename|file|path)$|` + hostLabel.String() + "|" + siteLabel.String() + "|" + podLabel.String())
)

// A span is a period in Unix ns that includes both ends. The zero value is empty.
type span struct{ first, last int64 }

func (s span) isEmpty() bool         { return s == span{} }
func (s span) contains(t int64) bool { return !s.isEmpty() && s.first <= t && t <= s.last }
func (s span) widen(ns int64) span   { return span{s.first - ns, s.last + ns} }

func (s *span) include(t int64) {
	if s.isEmpty() {
		*s = span{t, t}
	}
	*s = span{min(s.first, t), max(s.last, t)}
}

// A scope is a part of the receiver's lines that is compared.
type scope struct {
	tenant   string
	streams  selector.Selector
	spans    []span
	gaps     []span // that could not be read
	isSilent bool   // see planSilentScopes
}

func (s *scope) hasStream(e *entry) bool { return e.Tenant == s.tenant && s.streams.Matches(e.Labels) }

func (s *scope) covers(e *entry) bool {
	return s.hasStream(e) && slices.ContainsFunc(s.spans, func(p span) bool { return p.contains(e.Time) })
}

func (s *scope) hasGapNear(e *entry) bool {
	isNear := func(gap span) bool {
		gap = gap.widen(discoveryLag)
		return gap.contains(e.Time) || gap.contains(e.seen)
	}
	return slices.ContainsFunc(s.gaps, isNear) && s.hasStream(e)
}

// planScopes returns a scope for each job of each tenant, or with a selector, for each tenant.
func planScopes(entries []*entry, chosen selector.Selector, period span) (scopes []*scope) {
	if len(entries) == 0 && len(chosen) > 0 {
		return []*scope{{streams: chosen, spans: planSpans(nil, period)}}
	}

	groups := groupBy(entries, func(e *entry) [3]string {
		if len(chosen) > 0 {
			return [3]string{e.Tenant}
		}
		return [3]string{e.Tenant, e.job(), findMainLabel(e.Labels)}
	})
	for _, group := range groups {
		s := &scope{tenant: group[0].Tenant, streams: chosen, spans: planSpans(group, period)}
		if len(chosen) == 0 {
			s.streams = selectHosts(group)
		}
		scopes = append(scopes, s)
	}
	return scopes
}

// findMainLabel returns "job" or another name of the set. Loki rejects a query that requires no label.
func findMainLabel(set labels.Labels) (name string) {
	set.Range(func(l labels.Label) {
		if name == "" || l.Name == "job" {
			name = l.Name
		}
	})
	return cmp.Or(name, "job")
}

// selectHosts selects the job of the entries on their hosts. Without a label for the host, only the
// names of the pods separate this node's streams from those of the others.
func selectHosts(entries []*entry) (s selector.Selector) {
	streams := groupBy(entries, keyOfStream)
	present := map[string]string{"job": ""}
	for _, stream := range streams {
		maps.Copy(present, stream[0].Labels.Map())
	}
	names := slices.Sorted(maps.Keys(present))

	place := podLabel
	if slices.ContainsFunc(names, hostLabel.MatchString) {
		place = hostLabel
	}

	for _, name := range names {
		isMain := name == "job" || name == findMainLabel(entries[0].Labels)
		if !isMain && !place.MatchString(name) && !siteLabel.MatchString(name) {
			continue
		}

		values := map[string]bool{}
		for _, stream := range streams {
			values[replaceInvalid(stream[0].Labels.Get(name))] = true
		}
		s = append(s, matchAny(name, slices.Sorted(maps.Keys(values))))
	}
	return s
}

func matchAny(name string, values []string) *labels.Matcher {
	if len(values) == 1 {
		return labels.MustNewMatcher(labels.MatchEqual, name, values[0])
	}

	for i, value := range values {
		values[i] = regexp.QuoteMeta(value)
	}
	return labels.MustNewMatcher(labels.MatchRegexp, name, strings.Join(values, "|"))
}

// planSpans covers the period, and the parsed times outside it except those of an initial replay.
func planSpans(entries []*entry, period span) []span {
	during := period.widen(margin)
	var before, after span
	for _, e := range entries {
		switch {
		case e.Time > during.last:
			after.include(e.Time)
		case e.Time < during.first && e.seen >= period.first+margin:
			before.include(e.Time)
		}
	}
	return slices.DeleteFunc([]span{during, before, after}, span.isEmpty)
}

// groupBy returns the groups of entries with equal keys, and preserves their order.
func groupBy[K comparable](entries []*entry, keyOf func(*entry) K) (groups [][]*entry) {
	indexes := map[K]int{}
	for _, e := range entries {
		k := keyOf(e)
		i, ok := indexes[k]
		if !ok {
			i = len(groups)
			indexes[k] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], e)
	}
	return groups
}
