package fleet

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// HasFailingTenants reports whether the state of an endpoint is explained by some tenants that fail.
// A relay, a wait for a peer and lost samples take precedence.
func HasFailingTenants(e status.Endpoint) bool {
	return e.FailingTenants != nil && e.Via == "" && e.WaitsFor == "" && !e.Refused
}

// DescribeFailingTenants returns the number of failing tenants, and the first ones with their errors.
func DescribeFailingTenants(f *status.FailingTenants) string {
	return formatFailingTenants(f, len(f.First), func(t status.TenantFailure) string { return FormatCause(t.Err) })
}

// summariseFailingTenants is like DescribeFailingTenants, and short enough for Problem.Cause.
func summariseFailingTenants(f *status.FailingTenants) string {
	return formatFailingTenants(f, len(f.First), summariseTenantError)
}

func summariseTenantError(t status.TenantFailure) string {
	return summariseFailure(completeFailure(t.Failure, t.Err))
}

// formatFailingTenants describes f, and names that many tenants.
func formatFailingTenants(f *status.FailingTenants, named int, describe func(status.TenantFailure) string) string {
	var parts []string
	for _, t := range f.First[:named] {
		name := strconv.Quote(t.Name)
		if t.Name == "" {
			name = "the default tenant"
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", name, describe(t)))
	}

	list := strings.Join(parts, ", ")
	if f.Count > named {
		list += " and " + humanize.Number(f.Count-named) + " more"
	}

	verb := humanize.Verb(f.Count, "fails", "fail")
	return fmt.Sprintf("%s %s: %s; others are delivered", humanize.CountOf(f.Count, "tenant"), verb, list)
}
