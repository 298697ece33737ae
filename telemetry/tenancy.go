package telemetry

import (
	"fmt"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// The code in tenancy*.go defines how a series names its tenant. Sources set the label, and remote write
// turns it into the header.

const (
	// TenantLabel names the tenant of a series. It is not sent as a label.
	TenantLabel = "__tenant_id__"

	// NamespaceLabel names the Kubernetes namespace of a series or a line.
	NamespaceLabel = "namespace"

	// EnforceNamespaceLabel is "true" for a target whose page cannot change its NamespaceLabel, even with
	// honor_labels, and cannot redirect to another host. Its prefix keeps it out of the target's key, so
	// nodes with and without it agree on the slots and continue each other's series.
	EnforceNamespaceLabel = "__meta_enforce_namespace"

	// TenantHeader names the tenant of a request, in canonical form.
	TenantHeader = "X-Scope-Orgid"

	// maxNameBytes is the limit of Cortex and Mimir.
	maxNameBytes = 150
)

// ValidateTenant returns an error if a receiver would not get name unchanged in a header.
func ValidateTenant(name string) error {
	switch {
	case name == "" || len(name) > maxNameBytes:
		return fmt.Errorf("tenant %.40q has %d bytes: use 1 to %d", name, len(name), maxNameBytes)
	case !httpguts.ValidHeaderFieldValue(name) || strings.Trim(name, " \t") != name:
		return fmt.Errorf("tenant %q cannot be sent in a header: use one line without spaces at its ends", name)
	}
	return nil
}
