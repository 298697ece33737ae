package receive

import (
	"net/http"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// readTenant returns the tenant of a request, or "" if it has none or Config.KeepTenant is off.
func readTenant(cfg Config, req *http.Request) (string, error) {
	tenant := req.Header.Get(telemetry.TenantHeader)
	if !cfg.KeepTenant || tenant == "" {
		return "", nil
	}

	if err := telemetry.ValidateTenant(tenant); err != nil {
		return "", statusErrorf(http.StatusBadRequest, "read header X-Scope-OrgID: %w", err)
	}
	return tenant, nil
}

// assignTenant gives the series the tenant of their request, if it has one. Without
// Config.KeepTenant it removes their own label, so that a sender cannot write to another tenant.
func assignTenant(cfg Config, tenant string, list []series, reserved *memory.Reservation) error {
	if cfg.KeepTenant && tenant == "" {
		return nil
	}

	var b *labels.Builder
	for i := range list {
		lset := list[i].labels
		if tenant == "" && !lset.Has(telemetry.TenantLabel) {
			continue
		}

		if b == nil {
			// The new labels replace the old ones, so only their growth counts.
			growth := len(list) * (len(telemetry.TenantLabel) + len(tenant))
			if err := reserved.Grow(growth); err != nil {
				return err
			}
			b = labels.NewBuilder(lset)
		}

		b.Reset(lset)
		list[i].labels = b.Set(telemetry.TenantLabel, tenant).Labels()
	}
	return nil
}
