package report

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// tenantsSuffix ends the key of an endpoint of which only some tenants fail.
const tenantsSuffix = " tenants"

// HasFailingTenants reports whether the state of an endpoint is explained by some tenants that fail.
// A relay, a wait for a peer and lost samples take precedence.
func HasFailingTenants(e status.Endpoint) bool {
	return e.FailingTenants != nil && e.Via == "" && e.WaitsFor == "" && !e.Refused
}

// DescribeFailingTenants returns the number of failing tenants, and the first ones with their errors.
func DescribeFailingTenants(f *status.FailingTenants) string {
	return formatFailingTenants(f, len(f.First), shortenCause)
}

// summariseFailingTenants is like DescribeFailingTenants, and short enough for Problem.Cause.
func summariseFailingTenants(f *status.FailingTenants) string {
	return shortenCause(formatFailingTenants(f, min(1, len(f.First)), summariseTenantError))
}

func summariseTenantError(err string) string {
	if match := httpError.FindStringSubmatch(err); match != nil {
		return "HTTP " + match[1]
	}
	return cutErrorContext(err)
}

// formatFailingTenants describes f, and names that many tenants.
func formatFailingTenants(f *status.FailingTenants, named int, shorten func(string) string) string {
	var parts []string
	for _, t := range f.First[:named] {
		name := strconv.Quote(t.Name)
		if t.Name == "" {
			name = "the default tenant"
		}
		parts = append(parts, fmt.Sprintf("%s (%s)", name, shorten(t.Err)))
	}

	list := strings.Join(parts, ", ")
	if f.Count > named {
		list += " and " + words.Number(f.Count-named) + " more"
	}

	verb := words.Verb(f.Count, "fails", "fail")
	return fmt.Sprintf("%s %s: %s; others are delivered", words.Count(f.Count, "tenant"), verb, list)
}

// newTenantProblem returns the problem of an endpoint for which HasFailingTenants is true.
func newTenantProblem(e status.Endpoint) NodeProblem {
	f := e.FailingTenants
	text := fmt.Sprintf("%s delivers only in part to %s since %s: %s", e.Component, e.URL, words.Time(f.Since), DescribeFailingTenants(f))

	return NodeProblem{Key: formatDeliveryKey(e) + tenantsSuffix, Problem: Problem{
		Text:      text,
		About:     AboutDelivery,
		Component: e.Component,
		Severity:  SeverityDelayed,
		Cause:     summariseFailingTenants(f),
		Since:     f.Since,
		Runbook:   runbookTenantsFail,
	}}
}
