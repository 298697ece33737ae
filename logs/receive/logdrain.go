package receive

import (
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs/logsource"
)

// The code in logdrain*.go has the HTTP handlers for Heroku's log drains and for Amazon Data Firehose.
//
// Invariant: a request succeeds only after the sink has accepted its lines.
// Invariant: an invalid message is counted and skipped; the others are forwarded.

// The limits of a request.
const (
	maxBodyBytes        = 100 << 20 // Firehose sends up to 64 MiB in Base64
	maxDrainLabels      = 50        // from attributes or query parameters; the limit of Firehose
	maxDrainTenantBytes = 512
)

// DrainConfig holds the dependencies of a handler. Only Source is required.
type DrainConfig struct {
	Source   *logsource.Source
	Memory   *memory.Account
	Registry prometheus.Registerer
}

// A decoder adds the lines of a request to a batch.
type decoder func(b *logsource.Batch, r *http.Request, body []byte, reserved *memory.Reservation) error

// forwardRequest reads, decodes and forwards a request.
func (c DrainConfig) forwardRequest(r *http.Request, decode decoder) error {
	tenant := r.Header.Get("X-Scope-OrgID")
	if len(tenant) > maxDrainTenantBytes {
		return fmt.Errorf("X-Scope-OrgID has %d bytes; the limit is %d", len(tenant), maxDrainTenantBytes)
	}

	reserved := c.Memory.ReserveForRequest()
	defer reserved.Release()
	body, err := listener.ReadBody(r, maxBodyBytes, &reserved)
	if err != nil {
		return err
	}

	return c.Source.Collect(r.Context(), func(b *logsource.Batch) error {
		b.Tenant = tenant
		return decode(b, r, body, &reserved)
	})
}
