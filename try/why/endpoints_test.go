package why

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestRejectionConcernsOnlyItsTenantAndItsTime(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	endpoint := status.Endpoint{Component: "writer", URL: "http://receiver"}

	f := func(unit accounting.Unit, age time.Duration, job, tenant string, want explain.Outcome, wantText string) {
		t.Helper()
		rejection := accounting.Finding{
			Kind:      accounting.Discards,
			Component: endpoint.Component,
			Endpoint:  endpoint.URL,
			Unit:      unit,
			Tenant:    "bank",
			Response:  `too old: {job="db"}`,
			Latest:    now.Add(-age),
		}
		own := &fleet.Status{At: now, Nodes: []fleet.Node{{Findings: []accounting.Finding{rejection}}}}

		got, text := judgeLosses(endpoint, own, item{labels: labels.FromStrings("job", job), tenant: tenant})
		if got != want || !strings.Contains(text, wantText) {
			t.Errorf("%s of job %s and tenant %q, %s later: got %s, %q", unit, job, tenant, age, got, text)
		}
	}
	f(accounting.Lines, 0, "db", "bank", explain.Rejected, "too old")
	f(accounting.Lines, 0, "web", "bank", explain.Unknown, "may be among")
	f(accounting.Lines, 0, "web", "", explain.Unknown, "may be among")
	f(accounting.Lines, 0, "db", "shop", explain.Sent, "without a known error")
	f(accounting.Lines, 2*time.Minute, "db", "bank", explain.Unknown, "last rejected at 11:58")
	f(accounting.Lines, 2*time.Minute, "web", "bank", explain.Sent, "without a known error")
	f(accounting.Samples, 2*time.Minute, "db", "bank", explain.Sent, "since 11:58")
}

func TestRejectionOfTheDefaultTenantLastsUntilThePushedSeriesReturns(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	rejection := accounting.Finding{Kind: accounting.Discards, Unit: accounting.Samples, Cause: "too old", Response: `too old: orders{job="shop"}`}
	orders := labels.FromStrings("__name__", "orders", "job", "shop")

	f := func(age time.Duration, i item, want explain.Outcome) {
		t.Helper()
		rejection.Latest = now.Add(-age)
		own := &fleet.Status{At: now, Nodes: []fleet.Node{{Findings: []accounting.Finding{rejection}}}}
		if got, text := judgeLosses(status.Endpoint{}, own, i); got != want {
			t.Errorf("%+v, %s later: got %s, %q; want %s", i, age, got, text, want)
		}
	}
	f(0, item{labels: orders, tenant: "platform"}, explain.Rejected)
	f(0, item{labels: orders, tenant: "bank", hasOwnTenant: true}, explain.Sent)
	f(time.Minute, item{labels: orders, arrived: now.Add(-61 * time.Second)}, explain.Rejected)
	f(time.Minute, item{labels: orders, arrived: now}, explain.Sent)
}
