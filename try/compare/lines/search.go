package lines

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A search scans the streams of other hosts too, so it has tight limits.
const (
	maxSearches    = 60
	searchPages    = 10
	searchRunes    = 200
	maxSearchBytes = maxSampleBytes / 4

	// maxZoneOffset is the largest error that a wrong time zone causes, with an hour to spare.
	maxZoneOffset = int64(15 * time.Hour)
)

// searchElsewhere looks outside the scopes for the streams of the trial that have no counterpart at all.
func (c *comparison) searchElsewhere(ctx context.Context, entries []*entry) {
	our := filter(entries, func(e *entry) bool { return e.side == ours && e.isInner })
	for _, stream := range groupBy(putDecidedFirst(our), keyOfStream) {
		if len(filter(stream, isUnpaired)) < len(stream) {
			continue
		}
		if c.searches >= maxSearches {
			c.addNote("The search for lines with other labels has reached its limit. More such lines may count as additional.")
			return
		}

		// The rarest text is the least likely to occur on other hosts.
		probe := slices.MinFunc(groupBy(stream, keyOfContent), func(a, b []*entry) int { return len(a) - len(b) })[0]
		if hit := c.findLine(ctx, probe); hit != nil {
			c.pairAround(ctx, probe, hit, our)
		}
	}
}

// planSearch returns queries for a line with another tenant, other labels, or another time.
func planSearch(probe *entry, tenants []string) (queries []query) {
	add := func(tenant string, streams selector.Selector, s span) {
		queries = append(queries, query{tenant, streams, s, probe.Text})
	}
	own := selectHosts([]*entry{probe})
	near := span{probe.Time, probe.Time}.widen(discoveryLag)

	// No API lists the tenants, so the candidates are the default and those of the trial.
	for _, tenant := range slices.Compact(append([]string{""}, tenants...)) {
		if tenant != probe.Tenant {
			add(tenant, own, near)
		}
	}

	// Two labels find the line even if the receiver lacks one of them.
	first := findMainLabel(probe.Labels)
	second := findMainLabel(labels.NewBuilder(probe.Labels).Del(first).Labels())
	for _, name := range slices.Compact([]string{first, second}) {
		add(probe.Tenant, selector.Selector{matchPresent(name)}, near)
	}

	// An undecided line may be a replay of one that the present collector read hours ago.
	if probe.isDecided {
		add(probe.Tenant, own, span{probe.seen, probe.seen}.widen(maxZoneOffset))
	}
	return queries
}

// findLine returns the line outside the scopes that has the text of probe and the closest labels, or nil.
func (c *comparison) findLine(ctx context.Context, probe *entry) *entry {
	for _, q := range planSearch(probe, c.tenants) {
		if c.searches >= maxSearches {
			break
		}

		hits := filter(c.readOutside(ctx, q, probe, 1), func(e *entry) bool { return e.content == probe.content })
		if len(hits) > 1 {
			// A repeated text at another time is no evidence.
			hits = filter(hits, func(e *entry) bool { return distance(e.Time, probe.Time) <= discoveryLag })
		}
		if len(hits) > 0 {
			return slices.MinFunc(hits, func(a, b *entry) int {
				return len(findChangedNames(a.Labels, probe.Labels)) - len(findChangedNames(b.Labels, probe.Labels))
			})
		}
	}
	return nil
}

// pairAround pairs the remaining lines of the job of probe with those of the job and host of hit.
func (c *comparison) pairAround(ctx context.Context, probe, hit *entry, our []*entry) {
	offset := hit.Time - probe.seen
	shifted := span{c.period.first + offset, c.period.last + offset}
	q := query{tenant: hit.Tenant, streams: selectHosts([]*entry{hit}), span: shifted.widen(discoveryLag)}

	our = filter(our, func(e *entry) bool { return isUnpaired(e) && e.job() == probe.job() })
	forEachGroup(slices.Concat(our, c.readOutside(ctx, q, probe, searchPages)), keyOfContent, pairChanged)

	// In the same stream, only its time can have kept a line out of the scopes.
	isRetimed := slices.ContainsFunc(c.scopes, func(s *scope) bool { return s.hasStream(hit) })
	for _, e := range our {
		e.isRetimed = isRetimed && !isUnpaired(e) && distance(e.Time, e.partner.Time) > discoveryLag
	}
}

// readOutside returns lines of q that no scope has, sampled like the job of probe.
func (c *comparison) readOutside(ctx context.Context, q query, probe *entry, pages int) (found []*entry) {
	c.searches++
	job := c.sample.jobs[probe.job()]
	size := 0

	// Errors are expected, as for a forbidden tenant. The lines then keep their verdict.
	_, _ = c.client.readLines(ctx, q, pages, func(e *entry) {
		if size < maxSearchBytes && c.sample.isSampled(job, e) && !isCovered(c.scopes, e) {
			e.isInner = true
			size += e.size()
			found = append(found, e)
		}
	})
	return c.normalise(found)
}
