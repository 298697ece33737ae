package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/logs/push"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/rules"
)

// write follows an item to each endpoint of a writer.
func (s *search) write(i item, c plan.Component) {
	if len(c.Rules) == 0 {
		s.end(explain.Dropped, i.with(s.at(explain.Delivery, c.ID), "it has no endpoint"))
	}

	if s.Pipeline.FindKind(c.ID).Data == live.Logs {
		sent, tenant, renamed := push.PreviewLabels(i.labels, c.External)
		i.labels = labels.NewBuilder(sent).Set(telemetry.TenantLabel, tenant).Labels()
		if len(renamed) > 0 {
			i = i.with(s.at(explain.Delivery, c.ID), "it renames %s, which Loki cannot parse", humanize.List(renamed))
		}
	} else {
		i.labels = rules.AddExternalLabels(i.labels, c.External)
	}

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
	at := s.at(explain.Delivery, c.ID, graph.BlockIndex{Name: "endpoint", Index: n})
	endpoints := slices.DeleteFunc(slices.Clone(s.Status.Queues), func(e status.Endpoint) bool { return e.Component != c.ID })
	if n >= min(len(endpoints), len(c.Tenants)) {
		s.end(explain.Unknown, i.withGap(at, "the endpoint is not running"))
		return
	}

	if i.isUncertain {
		s.deliverUncertain(i.with(at, "to %s, with labels and a tenant that are not known", endpoints[n].URL), at, endpoints[n])
		return
	}

	ownTenant := i.labels.Get(telemetry.TenantLabel)
	tenant := cmp.Or(ownTenant, c.Tenants[n])
	i.labels = labels.NewBuilder(i.labels).Del(telemetry.TenantLabel).Labels()
	i.Variant = tenant
	i.tenant = tenant
	i.hasOwnTenant = tenant != c.Tenants[n]
	s.delivered = append(s.delivered, i.labels)

	destination := endpoints[n].URL
	if tenant != "" {
		destination += fmt.Sprintf(", tenant %q", tenant)
	}
	i = i.with(at, "%s to %s", formatLabels(i.labels), destination)

	hasCollided := i.mayCollide && names(i.loss, i.labels)
	isMissing := i.loss != "" && s.wanted.Matches(i.labels) && !s.isActive(c.ID, n, i.labels, ownTenant)
	switch {
	case i.Outcome != explain.Unknown:
	case i.isGuess && !s.wanted.Matches(i.labels):
		i.Evidence = explain.AnySource
		s.end(explain.NotExposed, i.with(at, "it never gets the labels of the query"))
		return
	case hasCollided, isMissing:
		i.Steps = i.Steps[:2] // up to its source
		s.end(explain.Lost, i.with(i.Steps[1], "in its job, samples are lost: %s", i.loss))
		return
	case !s.wanted.Matches(i.labels):
		i.Outcome = explain.Renamed
		i = i.with(at, "the query does not match these labels")
	case names(i.loss, i.labels): // series_limit, for example, keeps the older series of a metric
		i = i.with(at, "the writer has this series, but other samples of the metric are lost: %s", i.loss)
	}

	if i.target != nil && i.Outcome != explain.Aggregated {
		s.recordWrite(i, c.ID, n, endpoints[n].URL)
	}

	if text := describeTime(i.time, time.Now()); text != "" {
		i = i.with(at, "%s", text)
		if i.line == "" { // a given line may simply be an old one
			i.Outcome = cmp.Or(i.Outcome, explain.Misdated)
		}
	}

	writer, canTell := s.Pipeline.ComponentAs[rejectionFinder](c.ID)
	isSuspect := canTell && writer.IsRejected(n, i.labels, ownTenant)
	s.endAtEndpoint(i, at, endpoints[n], isSuspect)
}

// endAtEndpoint ends a trail with the state of an endpoint. isSuspect says that the writer has found the item
// to be a cause of rejections.
func (s *search) endAtEndpoint(i item, at explain.Step, e status.Endpoint, isSuspect bool) {
	tenant := i.tenant
	outcome, text := judgeQueue(e, tenant)
	lossOutcome, loss := judgeLosses(e, s.describeSelf(), i)
	if outcome == explain.Sent || lossOutcome == explain.Rejected {
		outcome = lossOutcome
		text = loss
	}
	if outcome != explain.Rejected && isSuspect {
		outcome = explain.Rejected
		text = "rejected; the last response was " + cmp.Or(findTenantError(e, tenant), e.LastFailure)
	}

	if outcome == explain.Waiting { // one node may have the error, while the others wait for it
		i.Variant += condition.FindReason(text)
	}
	tenantErr, hasOwnQueue := e.WaitingTenants[tenant]
	mayAwaitPeer := e.WaitsFor != "" || (hasOwnQueue && tenantErr == "")
	if outcome == explain.Waiting && mayAwaitPeer {
		i.Awaited = e.URL
		i.AwaitedTenant = tenant
	}

	if outcome == explain.Sent || outcome == explain.Unknown { // an earlier step may know more
		outcome = cmp.Or(i.Outcome, outcome)
	}
	s.end(outcome, i.with(at, "%s", text))
}

// deliverUncertain ends the trail of an item whose labels and tenant are not known. Only a fault of the whole
// endpoint, or a rejection that names it, is certain to concern it.
func (s *search) deliverUncertain(i item, at explain.Step, e status.Endpoint) {
	outcome, text := judgeQueue(e, "")
	lossOutcome, loss := judgeLosses(e, s.describeSelf(), i)
	switch {
	case lossOutcome == explain.Rejected:
		outcome = lossOutcome
		text = loss
	case e.FailingTenants != nil:
		outcome = explain.Unknown
		text = "it may be affected: " + fleet.DescribeFailingTenants(e.FailingTenants)
	case len(e.WaitingTenants) > 0 && e.Err == "":
		outcome = explain.Unknown
		text = "it may be affected: the data of some tenants waits; see divvy fleet status"
	case outcome == explain.Sent && lossOutcome == explain.Unknown:
		outcome = lossOutcome
		text = loss
	case outcome == explain.Sent:
		outcome = explain.Unknown
		text = "no error of the endpoint is known to concern it"
	case outcome == explain.Waiting && e.WaitsFor != "":
		i.Awaited = e.URL
	}

	if outcome == explain.Unknown { // an earlier step may know more
		outcome = i.Outcome
	}
	s.end(outcome, i.with(at, "%s", text))
}

// recordWrite records that the target of an item sends it to the nth endpoint of a writer.
func (s *search) recordWrite(i item, writer string, n int, url string) {
	host := ""
	if duplicates.IsLoopback(url) { // it is another server on each host
		host = fleet.FindHost(s.Status.Addr)
	}

	s.report.Writes = append(s.report.Writes, explain.Write{
		Series:      xxhash.Sum64(fmt.Appendln(nil, writer, n, host, url, i.tenant, i.labels)),
		Source:      xxhash.Sum64(fmt.Appendln(nil, i.target.Component, i.target.Key)),
		Description: formatLabels(i.labels),
		Target:      status.HidePasswords(i.target.URL),
		Job:         i.Job,
	})
}

// A query for the present finds no item whose time is outside these limits.
const (
	maxAge  = 5 * time.Minute // PromQL's lookback
	maxLead = time.Minute     // allows for clocks that differ
)

// describeTime returns a warning about the timestamp of an item, or "" if it is current or zero.
func describeTime(at, now time.Time) string {
	const text = "its timestamp is %s, %s in the %s, so only a query for that time finds it"

	shown := at.UTC().Format("2006-01-02 15:04:05 MST")
	switch {
	case at.IsZero():
	case now.Sub(at) > maxAge:
		return fmt.Sprintf(text, shown, now.Sub(at).Round(time.Second), "past")
	case at.Sub(now) > maxLead:
		return fmt.Sprintf(text, shown, at.Sub(now).Round(time.Second), "future")
	}
	return ""
}
