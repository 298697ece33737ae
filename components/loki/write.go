package loki

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/alecthomas/units"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/push"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Write returns the component type loki.write.
func Write() component.Kind {
	return component.Of[writeArguments, writeExports]("loki.write", newWrite).
		As(accounting.RoleWriter, component.StoresQueue).Shows(live.Logs)
}

// writeArguments are the arguments of loki.write.
type writeArguments struct {
	Endpoints      []*writeEndpoint  `alloy:"endpoint,block,optional"`
	ExternalLabels map[string]string `alloy:"external_labels,attr,optional"`

	// MaxStreams is the number of streams in a batch above which Alloy drops lines. It has no
	// effect: memory is bounded without it, and the receiver enforces its own stream limit.
	MaxStreams int `alloy:"max_streams,attr,optional"`

	WAL writeWAL `alloy:"wal,block,optional"`
}

// Stamps returns the labels that are added to each stream: see component.Stamper.
func (a writeArguments) Stamps() map[string]string { return a.ExternalLabels }

// writeEndpoint is the endpoint block, which describes one receiver.
type writeEndpoint struct {
	Name      string            `alloy:"name,attr,optional"`
	URL       string            `alloy:"url,attr" check:"url"`
	BatchWait time.Duration     `alloy:"batch_wait,attr,optional"`
	BatchSize units.Base2Bytes  `alloy:"batch_size,attr,optional"`
	Timeout   time.Duration     `alloy:"remote_timeout,attr,optional"`
	Headers   map[string]string `alloy:"headers,attr,optional"`
	TenantID  string            `alloy:"tenant_id,attr,optional"`

	// Window is the receiver's out-of-order window: how much older a line may be than the newest
	// line of its stream. For Loki it is half of max_chunk_age. The argument is a divvy extension.
	// If it is 0, nodes do not wait for each other's older lines.
	Window time.Duration `alloy:"order_window,attr,optional"`

	MinBackoff time.Duration `alloy:"min_backoff_period,attr,optional"`
	MaxBackoff time.Duration `alloy:"max_backoff_period,attr,optional"`

	// MaxRetries is the number of attempts after which Alloy drops a batch. It has no effect: lines
	// stay in the queue until the receiver accepts them or rejects them as invalid.
	MaxRetries int  `alloy:"max_backoff_retries,attr,optional"`
	Retry429   bool `alloy:"retry_on_http_429,attr,optional"`

	Queue writeQueue `alloy:"queue_config,block,optional"`

	HTTP args.HTTPClient `alloy:",squash"`
}

// writeQueue is the queue_config block. It has no effect: the queue is on disk, is bounded by
// wal.max_bytes, and keeps undelivered lines at shutdown.
type writeQueue struct {
	Capacity        units.Base2Bytes `alloy:"capacity,attr,optional"`
	MinShards       int              `alloy:"min_shards,attr,optional"`
	DrainTimeout    time.Duration    `alloy:"drain_timeout,attr,optional"`
	BlockOnOverflow bool             `alloy:"block_on_overflow,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (q *writeQueue) SetToDefault() {
	*q = writeQueue{Capacity: 10 * units.MiB, MinShards: 1, DrainTimeout: time.Minute, BlockOnOverflow: true}
}

// Validate reports negative values.
func (q *writeQueue) Validate() error {
	if q.Capacity < 0 || q.MinShards < 0 || q.DrainTimeout < 0 {
		return errors.New("capacity, min_shards and drain_timeout must not be negative")
	}
	return nil
}

// SetToDefault sets the documented defaults.
func (e *writeEndpoint) SetToDefault() {
	*e = writeEndpoint{
		BatchWait:  time.Second,
		BatchSize:  units.MiB,
		Timeout:    10 * time.Second,
		Window:     time.Hour,
		MinBackoff: 500 * time.Millisecond,
		MaxBackoff: 5 * time.Minute,
		MaxRetries: 10,
		Retry429:   true,
	}
	e.Queue.SetToDefault()
	e.HTTP.SetToDefault()
}

// Validate reports all invalid arguments of the endpoint.
func (e *writeEndpoint) Validate() error {
	rest := *e
	errs := []error{e.HTTP.Validate()}
	if errs[0] != nil {
		rest.HTTP = args.HTTPClient{} // invalid settings cannot be converted
	}

	if e.MaxRetries < 0 {
		errs = append(errs, errors.New("max_backoff_retries must not be negative"))
	}

	cfg := push.Config{Endpoints: []push.Endpoint{rest.toEndpoint(0)}}
	return errors.Join(append(errs, cfg.Validate())...)
}

// toEndpoint converts e to the engine's type.
func (e *writeEndpoint) toEndpoint(maxBytes int64) push.Endpoint {
	return push.Endpoint{
		Name:         e.Name,
		URL:          e.URL,
		Tenant:       strings.TrimRight(e.TenantID, "\r\n"),
		Headers:      args.TrimHeaders(e.Headers),
		Timeout:      e.Timeout,
		BatchBytes:   int(e.BatchSize),
		BatchWait:    e.BatchWait,
		MinBackoff:   e.MinBackoff,
		MaxBackoff:   e.MaxBackoff,
		Retry429:     e.Retry429,
		Window:       e.Window,
		MaxBytes:     maxBytes,
		HTTP:         e.HTTP.Prometheus(),
		AllowDefects: true,
	}
}

// writeWAL is the wal block. Undelivered lines are always on disk, so only max_bytes, a divvy
// extension, has an effect.
type writeWAL struct {
	Enabled          bool          `alloy:"enabled,attr,optional"`
	MaxSegmentAge    time.Duration `alloy:"max_segment_age,attr,optional"`
	MinReadFrequency time.Duration `alloy:"min_read_frequency,attr,optional"`
	MaxReadFrequency time.Duration `alloy:"max_read_frequency,attr,optional"`
	DrainTimeout     time.Duration `alloy:"drain_timeout,attr,optional"`

	// MaxBytes limits the size of each endpoint's queue; 0 means 10 GiB. Beyond it the oldest lines
	// are dropped and counted. The queues of tenants and the backlogs of other nodes count too.
	MaxBytes int64 `alloy:"max_bytes,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (w *writeWAL) SetToDefault() {
	*w = writeWAL{
		MaxSegmentAge:    time.Hour,
		MinReadFrequency: 250 * time.Millisecond,
		MaxReadFrequency: time.Second,
		DrainTimeout:     30 * time.Second,
	}
}

// Validate reports values that are out of range.
func (w *writeWAL) Validate() error {
	var errs []error
	isNegative := w.MaxSegmentAge < 0 || w.DrainTimeout < 0 || w.MinReadFrequency < 0
	if isNegative || w.MaxReadFrequency < w.MinReadFrequency {
		errs = append(errs, errors.New("max_segment_age and drain_timeout must not be negative; "+
			"use 0 ≤ min_read_frequency ≤ max_read_frequency"))
	}
	if w.MaxBytes < 0 {
		errs = append(errs, errors.New("max_bytes must not be negative"))
	}
	return errors.Join(errs...)
}

// writeExports are the exports of loki.write.
type writeExports struct {
	Receiver Receiver `alloy:"receiver,attr"`
}

// SetToDefault sets the documented defaults.
func (a *writeArguments) SetToDefault() {
	*a = writeArguments{}
	a.WAL.SetToDefault()
}

// Validate reports missing or duplicate endpoints and other invalid arguments.
func (a *writeArguments) Validate() error {
	var errs []error
	if len(a.Endpoints) == 0 {
		errs = append(errs, errors.New("add an endpoint block: there is nowhere to send lines to"))
	}

	if a.MaxStreams < 0 {
		errs = append(errs, errors.New("max_streams must not be negative"))
	}
	return errors.Join(append(errs, a.buildConfig(component.Env{}).Validate())...)
}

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
		identity := fmt.Sprintf("%q %q %q", e.Headers, e.HTTP.Identity(), e.TenantID)
		list = append(list, args.Endpoint{Name: e.Name, URL: e.URL, More: identity})
	}

	for i, name := range adapter.NameEndpoints(list) {
		e := a.Endpoints[i].toEndpoint(a.WAL.MaxBytes)
		e.Name = name
		c.Endpoints = append(c.Endpoints, e)
	}
	return c
}

// lokiWrite implements loki.write.
type lokiWrite struct {
	adapter.Writer[writeArguments, push.Config]
}

func newWrite(env component.Env, a writeArguments) (component.Instance[writeArguments], error) {
	w, err := push.New(a.buildConfig(env))
	if err != nil {
		return nil, err
	}

	env.Export(writeExports{Receiver: Receiver{ID: env.ID, Sink: w}})
	return &lokiWrite{adapter.NewWriter(env, "lines", w, (*writeArguments).buildConfig)}, nil
}

// writeDebug is the debug information on the component's page.
type writeDebug struct {
	Endpoints []writeStatus `alloy:"endpoint,block,optional"`
}

// writeStatus is adapter.EndpointInfo with the attribute names of loki.write.
type writeStatus struct {
	Name          string           `alloy:"name,attr"`
	URL           string           `alloy:"url,attr"`
	Sent          int64            `alloy:"sent_lines,attr"`
	Pending       int64            `alloy:"pending_lines,attr"`
	PendingBytes  int64            `alloy:"pending_bytes,attr"`
	OldestPending time.Time        `alloy:"oldest_pending,attr,optional"`
	Dropped       map[string]int64 `alloy:"dropped_lines,attr,optional"` // by reason
	FailingSince  time.Time        `alloy:"failing_since,attr,optional"`
	LastError     string           `alloy:"last_error,attr,optional"`
}

// DebugInfo shows the backlog of each endpoint.
func (w *lokiWrite) DebugInfo() any {
	var out writeDebug
	for _, info := range w.DescribeEndpoints() {
		out.Endpoints = append(out.Endpoints, writeStatus(info))
	}
	return out
}
