package push

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config configures a Writer. Update ignores the fields after Endpoints.
type Config struct {
	ExternalLabels map[string]string // replace labels of the same name
	Endpoints      []Endpoint        // none: every profile is dropped

	Dir      string                // has a subdirectory for the queue of each endpoint
	FS       vfs.FS                // nil: the disk
	Log      *slog.Logger          // nil: no logging
	Registry prometheus.Registerer // nil: no metrics
	Drain    time.Duration         // how long Run delivers the backlog after its ctx is done
	Live     *live.Feed            // receives a line for each profile, with its final labels; may be nil
	Flow     *live.Flow            // counts profiles; may be nil
	Dial     func(ctx context.Context, network, addr string) (net.Conn, error)
	Cluster  *writer.Cluster // nil: there are no other nodes
}

// An Endpoint is one server.
type Endpoint struct {
	Name       string            // of the queue's directory; empty: a hash of URL
	URL        string            // base URL of the API
	Timeout    time.Duration     // of one request; 0: 10 s
	Headers    map[string]string // added to every request
	MinBackoff time.Duration     // delay before the first retry; doubles with each retry; 0: 500 ms
	MaxBackoff time.Duration     // longest delay; 0: 5 min
	MaxRetries int               // per profile, after error responses; 0: unlimited
	Retry429   bool              // retry after status 429 instead of dropping the profile
	MaxBytes   int64             // size limit of the queue; 0: the default of package queue
	HTTP       config.HTTPClientConfig

	// AllowDefects makes data wait on disk if the URL is unusable or a certificate file is
	// missing. Otherwise these are errors.
	AllowDefects bool
}

// withDefaults returns e with defaults in place of zero durations.
func (e Endpoint) withDefaults() Endpoint {
	e.Timeout = cmp.Or(e.Timeout, 10*time.Second)
	e.MinBackoff = cmp.Or(e.MinBackoff, 500*time.Millisecond)
	e.MaxBackoff = max(cmp.Or(e.MaxBackoff, 5*time.Minute), e.MinBackoff)
	return e
}

// toPlace returns the settings that identify the endpoint and its queue.
func (e Endpoint) toPlace() deliver.Place {
	return deliver.Place{Name: e.Name, URL: e.URL, MaxBytes: e.MaxBytes, AllowDefects: e.AllowDefects}
}

// Validate returns all errors in c, joined.
func (c Config) Validate() error {
	var places []deliver.Place
	for _, e := range c.Endpoints {
		places = append(places, e.toPlace())
	}

	errs := deliver.CheckPlaces(places)
	for _, e := range c.Endpoints {
		for _, err := range e.validate() {
			errs = append(errs, fmt.Errorf("endpoint %q: %w", e.toPlace().Title(), err))
		}
	}

	for name, value := range c.ExternalLabels {
		if err := checkLabel(name, value); err != nil {
			errs = append(errs, fmt.Errorf("external_labels: %w", err))
		}
	}
	return errors.Join(errs...)
}

// validate returns the errors in e, using the argument names of the configuration.
func (e Endpoint) validate() (errs []error) {
	e = e.withDefaults()

	if e.Timeout < 0 {
		errs = append(errs, fmt.Errorf("remote_timeout is %s: it must not be negative", e.Timeout))
	}
	if e.MinBackoff < 0 {
		errs = append(errs, errors.New("min_backoff_period must not be negative"))
	}
	if e.MaxRetries < 0 {
		errs = append(errs, errors.New("max_backoff_retries must not be negative; 0 means unlimited"))
	}
	if err := deliver.CheckHeaders(e.Headers, reservedHeaders...); err != nil {
		errs = append(errs, err)
	}
	return errs
}

// reservedHeaders are set by the protocol and cannot be configured.
var reservedHeaders = []string{
	"Content-Type", "Content-Length", "Content-Encoding", "Connection", "User-Agent", "Connect-Protocol-Version",
}
