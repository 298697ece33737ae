package lines

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

// maxSources bounds the memory for the labels of sources to a few MiB.
const maxSources = 5000

// AddSource records the labels of lines that a source has read. The receiver's lines for them are compared
// even if none reaches a writer, because a stage may have dropped all by mistake.
func (r *Recorder) AddSource(stream labels.Labels) {
	hash := stream.Hash()

	r.mu.Lock()
	defer r.mu.Unlock()

	if _, ok := r.sources[hash]; !ok && len(r.sources) < maxSources {
		r.sources[hash] = stream.Copy()
	}
}

// listSources returns the labels that the writer would send for each source if there were no stages.
func (r *Recorder) listSources(external labels.Labels) (list []labels.Labels) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, source := range slices.SortedFunc(maps.Values(r.sources), labels.Compare) {
		b := labels.NewBuilder(external)
		source.Range(func(l labels.Label) {
			if !strings.HasPrefix(l.Name, "__") {
				b.Set(l.Name, l.Value)
			}
		})
		list = append(list, b.Labels())
	}
	return list
}

// planSilentScopes returns scopes for the sources from which no recorded line can have come. Their tenant is
// unknown, so they get that of the first scope.
func planSilentScopes(sources []labels.Labels, scopes []*scope, period span) []*scope {
	var silent []*entry
	for _, source := range sources {
		if !slices.ContainsFunc(scopes, func(s *scope) bool { return s.mayInclude(source) }) {
			line := compare.Line{Tenant: scopes[0].tenant, Labels: source, Time: period.first}
			silent = append(silent, &entry{Line: line})
		}
	}

	planned := planScopes(silent, nil, period)
	for _, s := range planned {
		s.isSilent = true
	}
	return planned[:min(len(planned), maxJobs)]
}

// addSilentTenants repeats the scopes of the first tenant for each one to which the trial has sent nothing.
func addSilentTenants(scopes []*scope, tenants []string) []*scope {
	planned := scopes
	for _, tenant := range tenants {
		if slices.Contains(listTenants(planned), tenant) {
			continue
		}

		for _, s := range planned {
			if s.tenant == planned[0].tenant {
				scopes = append(scopes, &scope{tenant: tenant, streams: s.streams, spans: s.spans, isSilent: s.isSilent})
			}
		}
	}
	return scopes
}

// ListSourceJobs returns the jobs of the sources that have read lines.
func (r *Recorder) ListSourceJobs() map[string]bool {
	jobs := map[string]bool{}
	for _, source := range r.listSources(labels.EmptyLabels()) {
		jobs[source.Get("job")] = true
	}
	return jobs
}

// mayInclude reports whether stages that add labels can make a source part of s.
func (s *scope) mayInclude(source labels.Labels) bool {
	return !slices.ContainsFunc(s.streams, func(m *labels.Matcher) bool {
		return source.Has(m.Name) && !m.Matches(source.Get(m.Name))
	})
}

// mayBeForeign reports whether e names a host or site in a label that a stage has added. For a silent source,
// the trial does not know its own value.
func (s *scope) mayBeForeign(e *entry) (found bool) {
	if !s.isSilent {
		return false
	}

	e.Labels.Range(func(l labels.Label) {
		isPlace := hostLabel.MatchString(l.Name) || siteLabel.MatchString(l.Name)
		isSelected := slices.ContainsFunc(s.streams, func(m *labels.Matcher) bool { return m.Name == l.Name })
		found = found || (isPlace && !isSelected)
	})
	return found
}
