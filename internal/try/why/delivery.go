package why

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/fleet/trail"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/internal/telemetry/tenancy"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// write follows an item to each endpoint of a writer.
func (s *search) write(i item, c plan.Component) {
	if len(c.Rules) == 0 {
		s.end(trail.Dropped, i.with(s.at(trail.Delivery, c.ID), "it has no endpoint"))
	}

	b := labels.NewBuilder(labels.FromMap(c.External))
	i.labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	i.labels = b.Labels()

	for n := range c.Rules {
		if i.isUncertain {
			s.deliver(i, c, n)
		} else if after, isKept := s.applyBlocks(i, c, n, "write_relabel_config"); isKept {
			s.deliver(after, c, n)
		}
	}
}

// A rejectionFinder is a writer that searches rejected requests for their causes.
type rejectionFinder interface {
	IsRejected(endpoint int, series labels.Labels, tenant string) bool
}

// deliver ends a trail with the state of a writer's nth endpoint.
func (s *search) deliver(i item, c plan.Component, n int) {
	at := s.at(trail.Delivery, c.ID, graph.BlockIndex{Name: "endpoint", Index: n})
	endpoints := slices.DeleteFunc(slices.Clone(s.Status.Queues), func(e status.Endpoint) bool { return e.Component != c.ID })
	if n >= min(len(endpoints), len(c.Tenants)) {
		s.end(trail.Unknown, i.with(at, "the endpoint is not running"))
		return
	}

	ownTenant := i.labels.Get(tenancy.Label)
	tenant := cmp.Or(ownTenant, c.Tenants[n])
	i.labels = labels.NewBuilder(i.labels).Del(tenancy.Label).Labels()
	i.Variant = tenant

	destination := endpoints[n].URL
	if tenant != "" {
		destination += fmt.Sprintf(", tenant %q", tenant)
	}
	i = i.with(at, "%s to %s", formatLabels(i.labels), destination)

	isSeries := i.labels.Has(model.MetricNameLabel)
	switch {
	case i.Outcome != trail.Sent:
	case i.isUncertain:
		i.Outcome = trail.Unknown
	case isSeries && !s.wanted.Matches(i.labels):
		i.Outcome = trail.Renamed
		i = i.with(at, "the query does not match these labels")
	case i.loss != "" && (names(i.loss, i.labels) || !s.isActive(c.ID, i.labels)):
		i.Steps = i.Steps[:2] // up to its source
		s.end(trail.Lost, i.with(i.Steps[1], "samples are lost: %s", i.loss))
		return
	}

	outcome, text := judgeEndpoint(endpoints[n], s.Status.Findings, i.labels, tenant)
	writer, canTell := pipeline.ComponentAs[rejectionFinder](s.Pipeline, c.ID)
	if outcome == "" && canTell && writer.IsRejected(n, i.labels, ownTenant) {
		outcome = trail.Rejected
		text = "rejected; the last response was " + endpoints[n].LastFailure
	}
	s.end(cmp.Or(outcome, i.Outcome), i.with(at, "%s", text))
}

func (s *search) isActive(writer string, series labels.Labels) bool {
	return slices.ContainsFunc(s.active[writer], func(other labels.Labels) bool { return labels.Equal(series, other) })
}

// maxDelay is the delay that the status tolerates.
const maxDelay = 8 * time.Second

// judgeEndpoint returns the state of an endpoint for an item. The outcome is empty if no error is known to
// concern it.
func judgeEndpoint(e status.Endpoint, findings []accounting.Finding, item labels.Labels, tenant string) (trail.Outcome, string) {
	doubt := ""
	for _, f := range findings {
		if f.Kind != accounting.Discards || f.Component != e.Component || f.Endpoint != e.URL {
			continue
		}

		reason := strings.TrimSuffix(f.Reason+": "+f.Response, ": ")
		if names(f.Example+" "+f.Response, item) {
			return trail.Rejected, "rejected: " + reason
		}
		doubt += fmt.Sprintf("; the endpoint loses some %s, and this may be one: %s", e.Units(), reason)
	}

	for _, t := range e.Tenants {
		if t.Name == tenant && t.Err != "" && t.Backlog > 0 {
			return trail.Waiting, "waiting, because the tenant's requests fail: " + t.Err
		}
	}

	isBehind := e.Delay() > maxDelay
	switch {
	case report.HasFailingTenants(e) && e.FailingTenants.First[0].Name != tenant:
	case e.Refused:
		return trail.Rejected, "rejected: " + e.Err
	case isBehind && e.WaitsFor != "":
		return trail.Waiting, "waiting for the older data of node " + e.WaitsFor
	case isBehind && e.Behind <= maxDelay && e.LastFailure != "": // the main queue is current
		return trail.Unknown, fmt.Sprintf("some %s or tenants are waiting, perhaps this one: %s", e.Units(), e.LastFailure)
	case e.Err != "" && e.Via == "":
		return trail.Waiting, "waiting, because requests fail: " + e.Err
	case isBehind:
		return trail.Waiting, fmt.Sprintf("waiting: the queue is %s behind", e.Delay().Round(time.Second))
	}
	return "", "sent without a known error" + doubt
}

var nameSeparator = regexp.MustCompile(`[\s"'\\{}(),=]+`)

// names reports whether an error names the metric, or else the file or the job of a stream, and no other job.
func names(text string, item labels.Labels) bool {
	terms := nameSeparator.Split(text, -1)
	job := item.Get(model.JobLabel)
	subject := cmp.Or(item.Get(model.MetricNameLabel), item.Get("filename"), job)

	namesOtherJob := slices.Contains(terms, model.JobLabel) && !slices.Contains(terms, job)
	return subject != "" && slices.Contains(terms, subject) && !namesOtherJob
}
