package otlp

import (
	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
)

// withoutTenants returns a function that renames the tenant's label and calls add. It examines labels
// instead of attributes, because many attribute names, such as "__tenant.id__", give that label.
func withoutTenants(add func(receive.Point)) func(receive.Point) {
	return func(p receive.Point) {
		p.Labels = telemetry.RenameTenantLabel(p.Labels)
		add(p)
	}
}
