// Package tenancy defines how a series names its tenant. Sources set the label, and remote write
// turns it into the header.
package tenancy

import (
	"fmt"
	"strings"

	"golang.org/x/net/http/httpguts"
)

const (
	// Label names the tenant of a series. It is not sent as a label.
	Label = "__tenant_id__"

	// Header names the tenant of a request, in canonical form.
	Header = "X-Scope-Orgid"

	// maxNameBytes is the limit of Cortex and Mimir.
	maxNameBytes = 150
)

// Validate returns an error if a receiver would not get name unchanged in a header.
func Validate(name string) error {
	switch {
	case name == "" || len(name) > maxNameBytes:
		return fmt.Errorf("tenant %.40q has %d bytes: use 1 to %d", name, len(name), maxNameBytes)
	case !httpguts.ValidHeaderFieldValue(name) || strings.Trim(name, " \t") != name:
		return fmt.Errorf("tenant %q cannot be sent in a header: use one line without spaces at its ends", name)
	}
	return nil
}
