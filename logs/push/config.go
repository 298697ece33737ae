package push

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config configures a Writer. Update ignores the fields after Endpoints.
type Config struct {
	ExternalLabels map[string]string // added where a line has no label of that name
	Endpoints      []Endpoint        // none: every line is dropped

	Dir      string                // each endpoint has its queue in a subdirectory
	FS       vfs.FS                // nil: the disk
	Log      *slog.Logger          // nil: no logging
	Registry prometheus.Registerer // nil: no metrics
	Drain    time.Duration         // how long Run keeps delivering after its ctx is done
	Live     *live.Feed            // receives the appended lines; may be nil
	Flow     *live.Flow            // counts the lines; may be nil
	Dial     func(ctx context.Context, network, addr string) (net.Conn, error)
	Cluster  *writer.Cluster // nil: there are no other nodes

	// Peers and SendMessage order the backlogs of several Writers without a Cluster. Peers returns
	// the other nodes. SendMessage sends a message to ReceiveMessage of one of them; it may be
	// lost.
	Peers       func() []string
	SendMessage func(node string, message []byte)
}

// An Endpoint is one receiver.
type Endpoint struct {
	Name       string            // of the queue directory; empty: a hash of URL
	URL        string            // of the push API, with its path
	Tenant     string            // for lines without a tenant; empty: no header is sent
	Headers    map[string]string // added to every request; cannot override the API's headers
	Timeout    time.Duration     // of one request; 0: 10 s
	BatchBytes int               // uncompressed size of a request; 0: 1 MiB
	BatchWait  time.Duration     // maximum wait to fill a request; 0: no wait
	MinBackoff time.Duration     // wait before the first retry, doubled with each; 0: 500 ms
	MaxBackoff time.Duration     // longest wait; 0: 5 min
	Retry429   bool              // retry after status 429 instead of dropping the lines
	Window     time.Duration     // the receiver's out-of-order window per stream; 0: unlimited
	MaxBytes   int64             // size limit of the queue; 0: the default of package queue
	HTTP       config.HTTPClientConfig

	// AllowDefects makes data wait on disk if the URL is unusable or a certificate file is
	// missing. Otherwise these are errors.
	AllowDefects bool
}

// withDefaults returns e with every zero that stands for a default replaced.
func (e Endpoint) withDefaults() Endpoint {
	e.Timeout = cmp.Or(e.Timeout, 10*time.Second)
	e.MinBackoff = cmp.Or(e.MinBackoff, 500*time.Millisecond)
	e.MaxBackoff = max(cmp.Or(e.MaxBackoff, 5*time.Minute), e.MinBackoff)
	e.BatchBytes = cmp.Or(e.BatchBytes, 1<<20)
	return e
}

// toPlace returns the URL and queue settings of e for package deliver.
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
		if name == "" || !utf8.ValidString(name+value) {
			errs = append(errs, fmt.Errorf("external_labels: change %q = %q: a label is a name and a value in UTF-8",
				name, value))
		}
	}
	return errors.Join(errs...)
}

// validate returns the errors in e, using the attribute names of the configuration file.
func (e Endpoint) validate() (errs []error) {
	e = e.withDefaults()

	if e.Timeout < 0 {
		errs = append(errs, fmt.Errorf("remote_timeout is %s: it must not be negative", e.Timeout))
	}
	if e.BatchWait < 0 {
		errs = append(errs, fmt.Errorf("batch_wait is %s: it must not be negative", e.BatchWait))
	}
	if e.Window < 0 {
		errs = append(errs, fmt.Errorf("order_window is %s: it must not be negative", e.Window))
	}
	if e.BatchBytes < 0 {
		errs = append(errs, errors.New("batch_size must not be negative"))
	}
	if e.MinBackoff < 0 {
		errs = append(errs, errors.New("min_backoff_period must not be negative"))
	}

	if err := deliver.CheckHeaders(e.Headers); err != nil {
		errs = append(errs, err)
	}
	if err := deliver.CheckHeaders(map[string]string{headerTenant: e.Tenant}); err != nil {
		errs = append(errs, fmt.Errorf("tenant_id is %q: it must be one line", e.Tenant))
	}
	return errs
}
