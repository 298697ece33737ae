package status

import (
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// MaxNamedFailures is the number of tenants that FailingTenants names.
const MaxNamedFailures = 3

// FailingTenants describes the tenants of an Endpoint whose requests fail and are retried, while the
// receiver accepts those of other tenants.
type FailingTenants struct {
	Count int             `json:"count"`
	Since time.Time       `json:"since"` // the start of the oldest failure
	First []TenantFailure `json:"first"` // at most MaxNamedFailures, the newest first
}

// A TenantFailure is the last error of a tenant.
type TenantFailure struct {
	Name string `json:"name"` // empty: the samples without a tenant
	Err  string `json:"error"`

	Since   time.Time         `json:"since,omitzero"`
	Failure condition.Failure `json:"failure,omitzero"` // Err as a value
}
