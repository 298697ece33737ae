package pyroscope

import (
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles/push"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Write returns the component type pyroscope.write.
func Write() component.Kind {
	return component.Of[writeArguments, writeExports]("pyroscope.write", newWrite).
		As(accounting.RoleWriter, component.StoresQueue).Shows(live.Profiles)
}

// writeArguments are the arguments of pyroscope.write.
type writeArguments struct {
	ExternalLabels map[string]string `alloy:"external_labels,attr,optional"`
	Endpoints      []*writeEndpoint  `alloy:"endpoint,block,optional"`

	// Tracing selects trace context propagators. It has no effect: requests are not traced.
	Tracing writeTracing `alloy:"tracing,block,optional"`

	WAL writeWAL `alloy:"wal,block,optional"`
}

// writeEndpoint is the endpoint block, which describes one server.
type writeEndpoint struct {
	Name    string            `alloy:"name,attr,optional"`
	URL     string            `alloy:"url,attr" check:"url"`
	Timeout time.Duration     `alloy:"remote_timeout,attr,optional"`
	Headers map[string]string `alloy:"headers,attr,optional"`

	// DebugInfoTimeout has no effect: divvy does not upload debug information for executables.
	DebugInfoTimeout time.Duration `alloy:"debug_info_upload_timeout,attr,optional"`

	MinBackoff time.Duration `alloy:"min_backoff_period,attr,optional"`
	MaxBackoff time.Duration `alloy:"max_backoff_period,attr,optional"`

	// MaxRetries counts only error responses that the profile may have caused. An unavailable
	// server is retried indefinitely.
	MaxRetries int  `alloy:"max_backoff_retries,attr,optional"` // 0: no limit
	Retry429   bool `alloy:"retry_on_http_429,attr,optional"`

	HTTP args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (e *writeEndpoint) SetToDefault() {
	*e = writeEndpoint{
		Timeout:          10 * time.Second,
		DebugInfoTimeout: 2 * time.Minute,
		MinBackoff:       500 * time.Millisecond,
		MaxBackoff:       5 * time.Minute,
		MaxRetries:       10,
		Retry429:         true,
	}
	e.HTTP.SetToDefault()
}

// Validate reports all invalid arguments of the endpoint.
func (e *writeEndpoint) Validate() error {
	rest := *e
	err := e.HTTP.Validate()
	if err != nil {
		rest.HTTP = args.HTTPClient{} // invalid settings cannot be converted
	}

	cfg := push.Config{Endpoints: []push.Endpoint{rest.toEndpoint(0)}}
	return errors.Join(err, cfg.Validate())
}

// toEndpoint converts e to the engine's type.
func (e *writeEndpoint) toEndpoint(maxBytes int64) push.Endpoint {
	return push.Endpoint{
		Name:         e.Name,
		URL:          e.URL,
		Timeout:      e.Timeout,
		Headers:      args.TrimHeaders(e.Headers),
		MinBackoff:   e.MinBackoff,
		MaxBackoff:   e.MaxBackoff,
		MaxRetries:   e.MaxRetries,
		Retry429:     e.Retry429,
		MaxBytes:     maxBytes,
		HTTP:         e.HTTP.Prometheus(),
		AllowDefects: true,
	}
}

// writeTracing is the tracing block.
type writeTracing struct {
	Jaeger       bool `alloy:"jaeger_propagator,attr,optional"`
	TraceContext bool `alloy:"trace_context_propagator,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (t *writeTracing) SetToDefault() { *t = writeTracing{Jaeger: true, TraceContext: true} }

// writeWAL is the wal block, a divvy extension. It configures the queue of undelivered profiles.
type writeWAL struct {
	// MaxBytes limits the size of each endpoint's queue; 0 means 10 GiB. Beyond it the oldest
	// profiles are dropped and counted.
	MaxBytes int64 `alloy:"max_bytes,attr,optional"`
}

// Validate reports a negative limit.
func (w *writeWAL) Validate() error {
	if w.MaxBytes < 0 {
		return errors.New("max_bytes must not be negative")
	}
	return nil
}

// writeExports are the exports of pyroscope.write.
type writeExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// SetToDefault sets the documented defaults.
func (a *writeArguments) SetToDefault() {
	*a = writeArguments{}
	a.Tracing.SetToDefault()
}

// Validate reports duplicate endpoints and invalid external labels.
func (a *writeArguments) Validate() error { return a.buildConfig(component.Env{}).Validate() }

func (a *writeArguments) buildConfig(env component.Env) push.Config {
	c := push.Config{
		ExternalLabels: a.ExternalLabels,
		Dir:            env.Dir,
		Log:            env.Log,
		Registry:       env.Registry,
		Drain:          env.Drain,
		Dial:           env.Dial,
		Live:           env.Live,
		Flow:           env.Flow,
		Cluster:        adapter.NewCluster(env),
	}

	var list []args.Endpoint
	for _, e := range a.Endpoints {
		identity := fmt.Sprintf("%q %q", e.Headers, e.HTTP.Identity())
		list = append(list, args.Endpoint{Name: e.Name, URL: e.URL, More: identity})
	}

	for i, name := range adapter.NameEndpoints(list) {
		e := a.Endpoints[i].toEndpoint(a.WAL.MaxBytes)
		e.Name = name
		c.Endpoints = append(c.Endpoints, e)
	}
	return c
}

// pyroscopeWrite implements pyroscope.write.
type pyroscopeWrite struct {
	adapter.Writer[writeArguments, push.Config]
}

func newWrite(env component.Env, a writeArguments) (component.Instance[writeArguments], error) {
	w, err := push.New(a.buildConfig(env))
	if err != nil {
		return nil, err
	}

	env.Export(writeExports{Receiver: Receiver{Sink: w}})
	return &pyroscopeWrite{adapter.NewWriter(env, "profiles", w, (*writeArguments).buildConfig)}, nil
}

// writeDebug is the debug information on the component's page.
type writeDebug struct {
	Endpoints []writeStatus `alloy:"endpoint,block,optional"`
}

// writeStatus is adapter.EndpointInfo with the attribute names of pyroscope.write.
type writeStatus struct {
	Name          string           `alloy:"name,attr"`
	URL           string           `alloy:"url,attr"`
	Sent          int64            `alloy:"sent_profiles,attr"`
	Pending       int64            `alloy:"pending_profiles,attr"`
	PendingBytes  int64            `alloy:"pending_bytes,attr"`
	OldestPending time.Time        `alloy:"oldest_pending,attr,optional"`
	Dropped       map[string]int64 `alloy:"dropped_profiles,attr,optional"` // by reason
	FailingSince  time.Time        `alloy:"failing_since,attr,optional"`
	LastError     string           `alloy:"last_error,attr,optional"`
}

// DebugInfo shows the backlog of each endpoint.
func (w *pyroscopeWrite) DebugInfo() any {
	var out writeDebug
	for _, info := range w.DescribeEndpoints() {
		out.Endpoints = append(out.Endpoints, writeStatus(info))
	}
	return out
}
