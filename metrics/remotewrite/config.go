package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/prometheus/prometheus/storage/remote/azuread"
	"github.com/prometheus/prometheus/storage/remote/googleiam"
	"github.com/prometheus/sigv4"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Names of the two messages, for Endpoint.Message.
const (
	Message1 = "prometheus.WriteRequest"
	Message2 = "io.prometheus.write.v2.Request"
)

// Config configures a Writer. Update ignores the fields after Endpoints.
type Config struct {
	ExternalLabels labels.Labels // added to series that lack them, before the endpoints' rules
	Endpoints      []Endpoint    // none: every series is dropped

	Dir      string                // parent of the endpoints' queue directories
	FS       vfs.FS                // nil: the disk
	Log      *slog.Logger          // nil: no logging
	Registry prometheus.Registerer // nil: no metrics
	Drain    time.Duration         // how long Run keeps delivering after its ctx is done
	Live     *live.Feed            // receives appended samples for live debugging; may be nil
	Flow     *live.Flow            // counts appended samples; may be nil
	Dial     func(ctx context.Context, network, addr string) (net.Conn, error)
	Cluster  *writer.Cluster // nil: there are no other nodes
}

// An Endpoint is one receiver.
type Endpoint struct {
	Name             string // remote_name in metrics and name of the queue directory; empty: a hash of URL
	URL              string
	Timeout          time.Duration     // of one request; 0: 30 s
	Headers          map[string]string // added to every request
	Message          string            // Message1 or Message2; empty: Message1
	Exemplars        bool              // send exemplars; else they are dropped and counted
	NativeHistograms bool              // send native histograms; else they are dropped and counted
	MaxBytes         int64             // size limit of the queue on disk; 0: the default of package queue
	Window           time.Duration     // the receiver's out-of-order window; 0: any age and order
	RoundRobinDNS    bool              // connect to a random address of the host, not the first
	MaxTenants       int               // that have recent samples; those of further ones are dropped; 0: 5,000
	TenantHeader     string            // carries the tenant of a series; empty: X-Scope-OrgID

	// These labels identify the Prometheus server that has sent a series; see replicas.go.
	ClusterLabel string // empty: cluster
	ReplicaLabel string // empty: __replica__

	Queue    Queue
	Metadata Metadata
	Rules    []*relabel.Config // write_relabel_config

	HTTP      config.HTTPClientConfig
	SigV4     *sigv4.SigV4Config     // sign for AWS; nil: no
	AzureAD   *azuread.AzureADConfig // authorise with Entra ID; nil: no
	GoogleIAM *googleiam.Config      // authorise with Google Cloud; nil: no

	// AllowDefects makes data wait on disk if the URL is unusable or a certificate file is
	// missing. Otherwise these are errors.
	AllowDefects bool
}

// Queue configures batching, parallelism and retries for an endpoint.
type Queue struct {
	Capacity     int           // samples read ahead for each lane; 0: 10,000
	MinLanes     int           // initial and minimum parallel senders; 0: 1
	MaxLanes     int           // maximum parallel senders; 0: 50
	MaxSamples   int           // samples, histograms and exemplars of one request; 0: 2,000
	MinBackoff   time.Duration // backoff before the first retry, doubled for each further one; 0: 30 ms
	MaxBackoff   time.Duration // maximum backoff, except with Retry-After; 0: 5 s
	Retry429     bool          // retry after 429; otherwise the samples are dropped
	DropBarred   bool          // drop samples after 401, 403, 404 and similar; otherwise they are kept
	SampleMaxAge time.Duration // samples that are older at send time are dropped; 0: no limit

	// BatchDeadline is how long the samples of a tenant may wait on disk for a full request; 0: 5 s.
	// Samples without a tenant do not wait.
	BatchDeadline time.Duration
}

// Metadata configures how type, unit and help are sent with remote write 1.0. With 2.0 they are
// part of each series.
type Metadata struct {
	Send       bool
	Interval   time.Duration // 0: 1 min
	MaxEntries int           // of one request; 0: 2,000
}

// withDefaults returns e with unset fields replaced by their defaults.
func (e Endpoint) withDefaults() Endpoint {
	setDefault(&e.Timeout, 30*time.Second)
	setDefault(&e.Message, Message1)
	setDefault(&e.MaxTenants, 5000)
	setDefault(&e.TenantHeader, telemetry.TenantHeader)
	e.TenantHeader = http.CanonicalHeaderKey(e.TenantHeader) // the client compares names exactly
	setDefault(&e.ClusterLabel, "cluster")
	setDefault(&e.ReplicaLabel, "__replica__")

	setDefault(&e.Queue.Capacity, 10_000)
	setDefault(&e.Queue.MinLanes, 1)
	setDefault(&e.Queue.MaxLanes, 50)
	setDefault(&e.Queue.MaxSamples, 2000)
	setDefault(&e.Queue.MinBackoff, 30*time.Millisecond)
	setDefault(&e.Queue.MaxBackoff, 5*time.Second)
	e.Queue.MaxBackoff = max(e.Queue.MaxBackoff, e.Queue.MinBackoff)
	setDefault(&e.Queue.BatchDeadline, 5*time.Second)

	setDefault(&e.Metadata.Interval, time.Minute)
	setDefault(&e.Metadata.MaxEntries, 2000)
	return e
}

// setDefault sets *field to value if it is zero.
func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// toPlace returns the settings that identify the endpoint and its queue.
func (e Endpoint) toPlace() deliver.Place {
	return deliver.Place{Name: e.Name, URL: e.URL, MaxBytes: e.MaxBytes, AllowDefects: e.AllowDefects}
}

func (e Endpoint) displayName() string { return e.toPlace().Title() }

// Validate returns all errors in c, joined.
func (c Config) Validate() error {
	var places []deliver.Place
	for _, e := range c.Endpoints {
		places = append(places, e.toPlace())
	}

	errs := deliver.CheckPlaces(places)
	for _, e := range c.Endpoints {
		errs = append(errs, e.validate()...)
	}
	return errors.Join(append(errs, c.validateLabels()...)...)
}

// validateLabels reports external labels that would make any receiver reject every sample.
func (c Config) validateLabels() (errs []error) {
	c.ExternalLabels.Range(func(l labels.Label) {
		switch {
		case l.Name == "" || !utf8.ValidString(l.Name):
			errs = append(errs, fmt.Errorf("external_labels must not have the name %q: use a label name in UTF-8", l.Name))
		case !utf8.ValidString(l.Value):
			errs = append(errs, fmt.Errorf("external_labels has a value that is not UTF-8: %q", l.Value))
		case l.Name == telemetry.TenantLabel && l.Value != "":
			if err := telemetry.ValidateTenant(l.Value); err != nil {
				errs = append(errs, fmt.Errorf("external_labels: %w", err))
			}
		}
	})
	return errs
}

// validate returns the errors in e. The messages use the argument names of the configuration file.
func (e Endpoint) validate() (errs []error) {
	e = e.withDefaults()
	addError := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("endpoint %q: %w", e.displayName(), fmt.Errorf(format, args...)))
	}

	if e.Message != Message1 && e.Message != Message2 {
		addError("protobuf_message is %q: use %q or %q", e.Message, Message1, Message2)
	}
	if err := e.validateDurations(); err != nil {
		addError("%w", err)
	}
	if e.MaxTenants < 0 {
		addError("max_tenants is %d: it must not be negative", e.MaxTenants)
	}

	q := e.Queue
	if q.MinLanes < 1 || q.MaxLanes < q.MinLanes || q.MaxLanes > maxLanes {
		addError("min_shards is %d and max_shards %d: use 1 ≤ min_shards ≤ max_shards ≤ %d",
			q.MinLanes, q.MaxLanes, maxLanes)
	}
	if q.MaxSamples < 1 || q.Capacity < 1 || e.Metadata.MaxEntries < 1 {
		addError("max_samples_per_send and capacity must be at least 1")
	}
	if q.MinBackoff < 0 {
		addError("min_backoff must not be negative")
	}

	if err := deliver.CheckHeaders(e.Headers, reservedHeaders...); err != nil {
		addError("%w", err)
	}
	if deliver.CheckHeaders(map[string]string{e.TenantHeader: ""}, append(reservedHeaders, "Host", "Authorization")...) != nil {
		addError("tenant_header is %q: use the name of the header from which the receiver reads the tenant, such as THANOS-TENANT", e.TenantHeader)
	}
	if err := e.validateAuth(); err != nil {
		addError("%w", err)
	}
	return errs
}

// validateDurations reports the first negative duration.
func (e Endpoint) validateDurations() error {
	durations := []struct {
		name  string
		value time.Duration
	}{
		{"remote_timeout", e.Timeout},
		{"order_window", e.Window},
		{"send_interval", e.Metadata.Interval},
		{"sample_age_limit", e.Queue.SampleMaxAge},
	}

	for _, d := range durations {
		if d.value < 0 {
			return fmt.Errorf("%s is %s: it must not be negative", d.name, d.value)
		}
	}
	return nil
}

// maxLanes is the largest number of lanes that a queue record can store.
const maxLanes = 1 << 15

// reservedHeaders are set by the protocol and cannot be configured.
var reservedHeaders = []string{
	"Content-Encoding", "Content-Type", "X-Prometheus-Remote-Write-Version",
	"User-Agent", "Content-Length", "Connection", "Retry-Attempt",
}

// validateAuth reports conflicting or invalid authentication settings.
func (e Endpoint) validateAuth() error {
	h := e.HTTP
	methods := 0
	for _, isSet := range []bool{
		e.SigV4 != nil, e.AzureAD != nil, e.GoogleIAM != nil,
		h.BasicAuth != nil, h.Authorization != nil, h.OAuth2 != nil,
		len(h.BearerToken) > 0, h.BearerTokenFile != "",
	} {
		if isSet {
			methods++
		}
	}

	switch {
	case methods > 1:
		return errors.New("at most one of basic_auth, authorization, oauth2, bearer_token, bearer_token_file, " +
			"sigv4, azuread and google_iam may be set")
	case e.SigV4 != nil:
		return e.SigV4.Validate()
	case e.AzureAD != nil:
		return e.AzureAD.Validate()
	}
	return nil
}

// equalIgnoringRules reports whether a and b differ at most in their rules.
func equalIgnoringRules(a, b Endpoint) bool {
	a.Rules = nil
	b.Rules = nil
	return reflect.DeepEqual(a, b)
}

// rulesKey is equal for equal lists of rules.
func rulesKey(rules []*relabel.Config) string {
	var s strings.Builder
	for _, r := range rules {
		fmt.Fprintf(&s, "%q %q %q %d %q %q %q %d\n", r.SourceLabels, r.Separator, r.Regex.String(),
			r.Modulus, r.TargetLabel, r.Replacement, r.Action, r.NameValidationScheme)
	}
	return s.String()
}
