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

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/logs/push"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry"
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

	ownTenant := i.labels.Get(telemetry.TenantLabel)
	tenant := cmp.Or(ownTenant, c.Tenants[n])
	i.labels = labels.NewBuilder(i.labels).Del(telemetry.TenantLabel).Labels()
	i.Variant = tenant
	s.delivered = append(s.delivered, i.labels)

	destination := endpoints[n].URL
	if tenant != "" {
		destination += fmt.Sprintf(", tenant %q", tenant)
	}
	i = i.with(at, "%s to %s", formatLabels(i.labels), destination)

	hasCollided := i.mayCollide && names(i.loss, i.labels)
	switch {
	case i.Outcome != explain.Unknown, i.isUncertain:
	case i.isGuess && !s.wanted.Matches(i.labels):
		i.Evidence = explain.AnySource
		s.end(explain.NotExposed, i.with(at, "it never gets the labels of the query"))
		return
	case !s.wanted.Matches(i.labels):
		i.Outcome = explain.Renamed
		i = i.with(at, "the query does not match these labels")
	case i.loss != "" && (hasCollided || !s.isActive(c.ID, n, i.labels, ownTenant)):
		i.Steps = i.Steps[:2] // up to its source
		s.end(explain.Lost, i.with(i.Steps[1], "samples are lost: %s", i.loss))
		return
	case names(i.loss, i.labels): // series_limit, for example, keeps the older series of a metric
		i = i.with(at, "the writer has this series, but other samples of the metric are lost: %s", i.loss)
	}

	if text := describeTime(i.time, time.Now()); text != "" {
		i = i.with(at, "%s", text)
		if i.line == "" { // a given line may simply be an old one
			i.Outcome = cmp.Or(i.Outcome, explain.Misdated)
		}
	}

	outcome, text := judgeQueue(endpoints[n], tenant)
	lossOutcome, loss := judgeLosses(endpoints[n], &fleet.Status{At: time.Now(), Nodes: []fleet.Node{s.Status}}, i.labels, tenant)
	if outcome == explain.Sent || lossOutcome == explain.Rejected {
		outcome = lossOutcome
		text = loss
	}

	writer, canTell := s.Pipeline.ComponentAs[rejectionFinder](c.ID)
	if outcome != explain.Rejected && canTell && writer.IsRejected(n, i.labels, ownTenant) {
		outcome = explain.Rejected
		text = "rejected; the last response was " + cmp.Or(findTenantError(endpoints[n], tenant), endpoints[n].LastFailure)
	}

	if outcome == explain.Waiting { // one node may have the error, while the others wait for it
		i.Variant += condition.FindReason(text)
	}
	tenantErr, hasOwnQueue := endpoints[n].WaitingTenants[tenant]
	mayAwaitPeer := endpoints[n].WaitsFor != "" || (hasOwnQueue && tenantErr == "")
	if outcome == explain.Waiting && mayAwaitPeer {
		i.Awaited = endpoints[n].URL
		i.AwaitedTenant = tenant
	}
	if outcome == explain.Sent || outcome == explain.Unknown { // an earlier step may know more
		outcome = cmp.Or(i.Outcome, outcome)
	}
	s.end(outcome, i.with(at, "%s", text))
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

// maxDelay is the delay that the status tolerates.
const maxDelay = 8 * time.Second

// judgeLosses returns whether the recent losses of an endpoint concern an item of a tenant. own has only this node.
// The outcome is Sent if all of them have ended, or are known to be about others.
func judgeLosses(e status.Endpoint, own *fleet.Status, item labels.Labels, tenant string) (outcome explain.Outcome, text string) {
	outcome = explain.Sent
	text = "sent without a known error"
	for _, f := range own.Nodes[0].Findings {
		isOfEndpoint := f.Kind == accounting.Discards && f.Component == e.Component && f.Endpoint == e.URL
		isOfOtherTenant := f.Tenant != "" && tenant != "" && f.Tenant != tenant
		if !isOfEndpoint || isOfOtherTenant {
			continue
		}

		reason := strings.TrimSuffix(f.Reason+": "+f.Response, ": ")
		isNamed := names(f.Example+" "+f.Response, item)
		hasEnded := own.HasLossEnded(f)
		switch {
		case hasEnded && isNamed && f.Unit != accounting.Samples: // the log may have had no line since
			outcome = explain.Unknown
			text = fmt.Sprintf("it was last rejected at %s: %s", humanize.TimeInUTC(f.Latest), reason)
		case hasEnded && isNamed && outcome == explain.Sent:
			text = fmt.Sprintf("sent without a known error since %s; before, it was rejected: %s", humanize.TimeInUTC(f.Latest), reason)
		case hasEnded:
		case isNamed:
			return explain.Rejected, "rejected: " + reason
		case f.Example == "" && !strings.Contains(f.Response, "{"):
			outcome = explain.Unknown
			text = fmt.Sprintf("the endpoint loses some %s, and this may be one: %s", e.Units(), reason)
		case f.Example == "": // the response names only the first of the rejected items
			outcome = explain.Unknown
			text = "it may be among the data that the receiver rejects: " + reason
		case outcome == explain.Sent:
			text = "sent without a known error; the receiver rejects other data, which divvy fleet status names"
		}
	}
	return outcome, text
}

// judgeQueue returns the state of a tenant's queue. The outcome is Sent if it delivers in time.
func judgeQueue(e status.Endpoint, tenant string) (explain.Outcome, string) {
	tenantErr, hasOwnQueue := e.WaitingTenants[tenant]
	isBehind := e.Delay() > maxDelay
	isMainCurrent := e.Behind <= maxDelay

	switch {
	case e.Via != "":
		return explain.Unknown, fmt.Sprintf("handed to node %s, because this node's requests fail; see divvy fleet status", e.Via)
	case tenantErr != "":
		return explain.Waiting, "waiting, because the tenant's requests fail: " + tenantErr
	case hasOwnQueue && isBehind && findTenantError(e, tenant) != "":
		return explain.Waiting, "waiting; the tenant's last response was " + findTenantError(e, tenant)
	case hasOwnQueue && isBehind:
		return explain.Waiting, "waiting behind the tenant's older data, which may be on another node; see divvy fleet status"
	case isBehind && isMainCurrent && e.Apart > 0:
		return explain.Unknown, fmt.Sprintf("some %s are waiting, perhaps this one: %s", e.Units(), e.LastFailure)
	case len(e.WaitingTenants) > 0 && isMainCurrent && e.WaitingTenants[""] == "": // only other tenants fail
	case e.Refused:
		return explain.Rejected, "rejected: " + cmp.Or(findTenantError(e, tenant), e.Err)
	case e.Err != "":
		return explain.Waiting, "waiting, because requests fail: " + e.Err
	case isBehind && e.WaitsFor != "":
		return explain.Waiting, "waiting for the older data of node " + e.WaitsFor
	case isBehind:
		return explain.Waiting, fmt.Sprintf("waiting: the queue is %s behind", e.Delay().Round(time.Second))
	}
	return explain.Sent, ""
}

func findTenantError(e status.Endpoint, tenant string) string {
	for _, t := range e.Tenants {
		if t.Name == tenant {
			return t.Err
		}
	}
	return ""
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
