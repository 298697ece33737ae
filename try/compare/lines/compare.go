package lines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

// totalPages bounds the load on the receiver. The scopes share it equally.
const totalPages = 1000

// A comparison is the state of one call of Compare.
type comparison struct {
	client  *client
	sample  *sample
	period  span
	scopes  []*scope
	tenants []string
	section compare.Section

	normalise func([]*entry) []*entry
	searches  int
}

// Compare ends the recording, and compares the lines with the receiver's. It may be called once.
func (r *Recorder) Compare(ctx context.Context, o compare.Options) compare.Section {
	c := comparison{
		period:  span{o.Start.UnixNano(), o.End.UnixNano()},
		section: compare.Section{Signal: "logs", Unit: "lines", Jobs: []compare.Job{}, OtherJobs: []string{}},
	}

	r.mu.Lock()
	c.sample, r.sample = r.sample, nil
	r.mu.Unlock()

	c.scopes = planScopes(c.sample.listEntries(), o.Selector, c.period)
	if len(o.Selector) == 0 && len(c.scopes) > 0 {
		c.scopes = append(c.scopes, planSilentScopes(r.listSources(o.External), c.scopes, c.period)...)
	}
	c.scopes = addSilentTenants(c.scopes, o.Tenants)

	if err := c.run(ctx, o); err != nil {
		c.section.Error = err.Error()
	}
	return c.section
}

func (c *comparison) run(ctx context.Context, o compare.Options) (err error) {
	c.tenants = listTenants(c.scopes)
	c.client, err = detectReceiver(ctx, o, c.tenants[0])
	if err != nil {
		return err
	}

	c.sample.isFlattened = c.client.isVictoriaLogs
	readErr := c.readScopes(ctx)
	entries := c.sample.listEntries()
	c.markGaps(entries)

	c.normalise = normaliseForLoki
	if c.client.isVictoriaLogs {
		c.normalise = findFieldRoles(entries).normalise
	}
	entries = c.normalise(entries)

	pairLines(entries, c.period)
	c.searchElsewhere(ctx, entries)
	if !c.client.isVictoriaLogs {
		removeAddedService(entries)
	}

	c.section.Jobs = summariseJobs(entries)
	c.listOtherJobs(ctx)
	c.addNotes()
	c.section.UndecidedLogs = listUndecidedLogs(entries)
	return cmp.Or(readErr, ctx.Err(), checkEvidence(entries))
}

// listUndecidedLogs returns the logs of which only the receiver has lines, all in one burst within the period.
// That is expected only of a file that has ended before the trial could find it.
func listUndecidedLogs(entries []*entry) (streams []string) {
	isEvidence := func(e *entry) bool { return e.side == ours || e.isDecided || !isUnpaired(e) }
	for _, source := range groupBySource(entries) {
		_, err := os.Stat(source[0].Labels.Get("filename"))
		isInner := slices.ContainsFunc(source, func(e *entry) bool { return e.isInner })
		if isInner && err == nil && !slices.ContainsFunc(source, isEvidence) {
			streams = append(streams, source[0].Labels.String())
		}
	}
	return streams
}

// listTenants returns at least one tenant.
func listTenants(scopes []*scope) []string {
	if len(scopes) == 0 {
		return []string{""}
	}

	tenants := map[string]bool{}
	for _, s := range scopes {
		tenants[s.tenant] = true
	}
	return slices.Sorted(maps.Keys(tenants))
}

// readScopes adds the receiver's lines to the sample, and returns the first error.
func (c *comparison) readScopes(ctx context.Context) (first error) {
	for i, s := range c.scopes {
		isNextTenth := i%(len(c.scopes)/10+1) == 0
		if progress := c.client.options.Progress; progress != nil && isNextTenth {
			progress(fmt.Sprintf("Reading the receiver's logs, part %d of %d", i+1, len(c.scopes)))
		}

		add := func(e *entry) {
			mayOverlap := e.job() == "" || s.isSilent
			isRepeated := mayOverlap && isCovered(c.scopes[:i], e)
			if !isRepeated && !s.mayBeForeign(e) {
				c.sample.add(e)
			}
		}

		pages := max(1, totalPages/len(c.scopes)/len(s.spans))
		for _, part := range s.spans {
			gaps, err := c.client.readLines(ctx, query{tenant: s.tenant, streams: s.streams, span: part}, pages, add)
			s.gaps = append(s.gaps, gaps...)
			if err != nil && first == nil {
				first = fmt.Errorf("read the lines of %.200s: %w", s.streams, err)
			}
		}
	}
	return first
}

func isCovered(scopes []*scope, e *entry) bool {
	return slices.ContainsFunc(scopes, func(s *scope) bool { return s.covers(e) })
}

func (c *comparison) markGaps(entries []*entry) {
	for _, e := range entries {
		rehashed := c.sample.jobs[e.job()].rehashed
		hasOldHash := rehashed != 0 && e.seen < rehashed+margin
		e.hasGap = hasOldHash || slices.ContainsFunc(c.scopes, func(s *scope) bool { return s.hasGapNear(e) })
	}
}

// removeAddedService removes Loki's label from the partners that are in other streams.
func removeAddedService(entries []*entry) {
	for _, e := range entries {
		if e.side == ours && !isUnpaired(e) && !e.Labels.Has(serviceLabel) {
			e.partner.Labels = labels.NewBuilder(e.partner.Labels).Del(serviceLabel).Labels()
		}
	}
}

// checkEvidence prevents the verdict "equal" if gaps would have hidden every difference.
func checkEvidence(entries []*entry) error {
	hasGap := slices.ContainsFunc(entries, func(e *entry) bool { return e.hasGap })
	hasInner := slices.ContainsFunc(entries, func(e *entry) bool { return e.isInner })
	if hasGap && !hasInner {
		return errors.New("the receiver has too many lines to read them all; select fewer streams")
	}
	return nil
}

func (c *comparison) listOtherJobs(ctx context.Context) {
	others := map[string]bool{}
	for _, tenant := range c.tenants {
		jobs, err := c.client.listJobs(ctx, tenant, c.period)
		if err != nil {
			c.addNote("The list of other jobs is incomplete: %v.", err)
			break
		}
		for _, job := range jobs {
			others[job] = true
		}
	}

	for _, job := range c.section.Jobs {
		delete(others, job.Name)
	}
	c.section.OtherJobs = append(c.section.OtherJobs, slices.Sorted(maps.Keys(others))...)
}

func (c *comparison) addNotes() {
	if len(c.sample.jobs) == 0 {
		c.addNote("The trial has read no lines. Run it for longer, or while the sources write logs.")
	}
	if c.sample.hasMoreJobs {
		c.addNote("Only the first %d jobs are compared. Use a selector for the others.", maxJobs)
	}

	for _, name := range slices.Sorted(maps.Keys(c.sample.jobs)) {
		if n := c.sample.jobs[name].halvings; n > 0 {
			c.section.IsSampled = true
			c.addNote("The numbers of job %q are those of a sample: 1 in %d texts, the same on both sides.", name, 1<<n)
		}
	}
	for _, s := range c.scopes {
		if len(s.gaps) > 0 {
			c.addNote("Not all lines of %.200s were read from the receiver, so some are undecided.", s.streams)
		}
	}

	for _, job := range c.section.Jobs {
		if job.Equal+job.Missing+job.Additional+job.Changed == 0 {
			c.addNote("All lines of job %q are undecided. A longer trial may decide them.", job.Name)
		}
	}

	if c.client.isVictoriaLogs {
		c.addNote("VictoriaLogs stores JSON lines as fields, so their values are compared. Empty lines are ignored.")
	} else {
		c.addNote("Loki's additions are ignored: detected_level, labels of shards, and service_name unless divvy sets it.")
	}
}

func (c *comparison) addNote(format string, args ...any) {
	c.section.Notes = append(c.section.Notes, fmt.Sprintf(format, args...))
}
