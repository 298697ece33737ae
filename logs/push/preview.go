package push

import "github.com/divvy-collector/divvy/telemetry"

// PreviewLabels returns the labels and the tenant with which a stream is sent, and the names that are replaced
// because Loki cannot parse them. The tenant is empty if that of the endpoint applies.
func PreviewLabels(lset telemetry.Labels, external map[string]string) (sent telemetry.Labels, tenant string, renamed []string) {
	sent, renamed = buildLabels(lset, external)
	return sent, tenantOf(lset, external), renamed
}
