package fleet

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// HasFailingTenants reports whether the state of an endpoint is explained by some tenants that fail.
// A relay, a wait for a peer and lost samples take precedence.
func HasFailingTenants(e status.Endpoint) bool {
	return e.FailingTenants != nil && e.Via == "" && !isDelayedByPeer(e) && !e.Refused
}

// DescribeFailingTenants returns the number of failing tenants, and the first ones with their errors.
func DescribeFailingTenants(f *status.FailingTenants) string {
	return formatFailingTenants(f, func(t status.TenantFailure) string { return FormatCause(t.Err) })
}

// summariseFailingTenants is like DescribeFailingTenants, and short enough for Problem.Cause.
func summariseFailingTenants(f *status.FailingTenants) string {
	return formatFailingTenants(f, summariseTenantError)
}

func summariseTenantError(t status.TenantFailure) string {
	return summariseFailure(completeFailure(t.Failure, t.Err))
}

// formatFailingTenants describes f. Tenants with the same status share the error of the first.
func formatFailingTenants(f *status.FailingTenants, describe func(status.TenantFailure) string) string {
	var examples []status.TenantFailure
	names := map[string][]string{} // by summary
	for _, t := range f.First {
		summary := summariseTenantError(t)
		if names[summary] == nil {
			examples = append(examples, t)
		}
		names[summary] = append(names[summary], quoteTenant(t.Name))
	}

	var parts []string
	for _, t := range examples {
		parts = append(parts, fmt.Sprintf("%s (%s)", strings.Join(names[summariseTenantError(t)], ", "), describe(t)))
	}

	list := strings.Join(parts, ", ")
	if more := f.Count - len(f.First); more > 0 {
		list += " and " + humanize.Number(more) + " more"
	}
	if !f.AreAll {
		list += "; others are delivered"
	}
	return fmt.Sprintf("%s %s: %s", humanize.CountOf(f.Count, "tenant"), humanize.Verb(f.Count, "fails", "fail"), list)
}

func quoteTenant(name string) string {
	if name == "" {
		return "the default tenant"
	}
	return fmt.Sprintf("%.150q", name)
}

// addTenant returns text with the tenant that it concerns, if there is one and text does not name it yet.
func addTenant(text, tenant string) string {
	clause := " (tenant " + quoteTenant(tenant) + ")"
	if tenant == "" || strings.Contains(text, clause) {
		return text
	}
	return text + clause
}

// describeLatestTenant returns a clause with the tenant of an endpoint's last request, if the receiver has
// denied or throttled that. Otherwise the tenant is unlikely to matter.
func describeLatestTenant(e status.Endpoint) string {
	const grpcPermissionDenied, grpcResourceExhausted, grpcUnauthenticated = 7, 8, 16

	f := e.Failure
	isGRPC := slices.Contains([]int{grpcPermissionDenied, grpcResourceExhausted, grpcUnauthenticated}, f.Status)
	isDenied := findClientError(f.Status) != 0 || isGRPC
	if f.Tenant == "" || !isDenied {
		return ""
	}
	return " (last for tenant " + quoteTenant(f.Tenant) + ")"
}

// mergeTenants returns the problem of a group with the failing tenants of all its nodes.
func (g *problemGroup) mergeTenants(p Problem, now time.Time) Problem {
	var sum status.Endpoint
	for _, m := range g.members {
		for _, e := range m.node.Queues {
			if p.isAbout(e) {
				e.FailingTenants = sum.FailingTenants.Plus(e.FailingTenants)
				sum = e
			}
		}
	}
	if sum.FailingTenants == nil {
		return p
	}

	p.Count = sum.FailingTenants.Count
	p.Cause = summariseFailingTenants(sum.FailingTenants)
	p.Text = describeDelivery(p, sum, now)
	return p
}
