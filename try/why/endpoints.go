package why

// This file decides what the state of an endpoint means for one item.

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
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// maxDelay is the delay that the status tolerates.
const maxDelay = 8 * time.Second

// judgeLosses returns whether the recent losses of an endpoint concern an item. own has only this node.
// The outcome is Sent if all of them have ended, or are known to be about others.
func judgeLosses(e status.Endpoint, own *fleet.Status, i item) (outcome explain.Outcome, text string) {
	outcome = explain.Sent
	text = "sent without a known error"
	for _, f := range own.Nodes[0].Findings {
		isOfEndpoint := f.Kind == accounting.Discards && f.Component == e.Component && f.Endpoint == e.URL
		if !isOfEndpoint || isOfOtherTenant(f, i) {
			continue
		}

		reason := strings.TrimSuffix(f.Reason+": "+f.Response, ": ")
		isNamed := names(f.Example+" "+f.Response, i.labels)

		// Rejections also end when a sender stops, which repairs nothing.
		wasSentAgain := i.arrived.IsZero() || i.arrived.After(f.Latest)
		hasEnded := own.HasLossEnded(f) && (wasSentAgain || !isNamed)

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

// isOfOtherTenant reports whether a loss is known not to concern the tenant of an item. A rejected request
// without a tenant was for that of the endpoint; other losses, such as those of a full queue, have no cause.
func isOfOtherTenant(loss accounting.Finding, i item) bool {
	if loss.Tenant == "" {
		return loss.Cause != "" && i.hasOwnTenant
	}
	return i.tenant != "" && i.tenant != loss.Tenant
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
