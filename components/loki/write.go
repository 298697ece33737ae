package loki

import (
	"errors"
	"fmt"
	"time"

	"github.com/alecthomas/units"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/delivery"
	"github.com/divvy-collector/divvy/logs/push"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Write is the kind loki.write.
func Write() component.Kind {
	return component.Of[writeArguments, writeExports]("loki.write", newWrite).Shows(live.Logs)
}

// writeArguments are the arguments of loki.write.
type writeArguments struct {
	Endpoints      []*writeEndpoint  `alloy:"endpoint,block,optional"`
	ExternalLabels map[string]string `alloy:"external_labels,attr,optional"`

	// MaxStreams is from how many streams in one batch on others drop lines. It has no
	// effect: memory is bounded without it, and how many streams there may be is for the
	// receiver to say.
	MaxStreams int `alloy:"max_streams,attr,optional"`

	WAL writeWAL `alloy:"wal,block,optional"`
}

// Stamps returns the labels that are added to each stream: see component.Stamper.
func (a writeArguments) Stamps() map[string]string { return a.ExternalLabels }

// writeEndpoint is the block endpoint: one receiver.
type writeEndpoint struct {
	Name      string            `alloy:"name,attr,optional"`
	URL       string            `alloy:"url,attr" check:"url"`
	BatchWait time.Duration     `alloy:"batch_wait,attr,optional"`
	BatchSize units.Base2Bytes  `alloy:"batch_size,attr,optional"`
	Timeout   time.Duration     `alloy:"remote_timeout,attr,optional"`
	Headers   map[string]string `alloy:"headers,attr,optional"`
	TenantID  string            `alloy:"tenant_id,attr,optional"`

	// Window is how much older than the newest line of its stream a line may be for the
	// receiver: half of Loki's max_chunk_age. Only divvy has it. With 0 nodes do not wait for
	// each other's older lines.
	Window time.Duration `alloy:"order_window,attr,optional"`

	MinBackoff time.Duration `alloy:"min_backoff_period,attr,optional"`
	MaxBackoff time.Duration `alloy:"max_backoff_period,attr,optional"`

	// MaxRetries is after how many attempts others drop a batch. It has no effect: lines
	// wait on disk until the receiver takes them, or says what is wrong with them.
	MaxRetries int  `alloy:"max_backoff_retries,attr,optional"`
	Retry429   bool `alloy:"retry_on_http_429,attr,optional"`

	Queue writeQueue `alloy:"queue_config,block,optional"`

	HTTP args.HTTPClient `alloy:",squash"`
}

// writeQueue is the block queue_config. It has no effect: the queue is on disk, where it is
// bounded by wal.max_bytes, and what is left at the end stays there.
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

// Validate reports what could have no effect anywhere.
func (q *writeQueue) Validate() error {
	if q.Capacity < 0 || q.MinShards < 0 || q.DrainTimeout < 0 {
		return errors.New("capacity, min_shards and drain_timeout must not be negative")
	}
	return nil
}

// SetToDefault sets the documented defaults.
func (e *writeEndpoint) SetToDefault() {
	*e = writeEndpoint{
		BatchWait: time.Second, BatchSize: units.MiB, Timeout: 10 * time.Second, Window: time.Hour,
		MinBackoff: 500 * time.Millisecond, MaxBackoff: 5 * time.Minute, MaxRetries: 10, Retry429: true,
	}
	e.Queue.SetToDefault()
	e.HTTP.SetToDefault()
}

// Validate reports what is wrong with the endpoint, all at once.
func (e *writeEndpoint) Validate() error {
	rest := *e
	errs := []error{e.HTTP.Validate()}
	if errs[0] != nil {
		rest.HTTP = args.HTTPClient{} // what is wrong cannot be converted
	}
	if e.MaxRetries < 0 {
		errs = append(errs, errors.New("max_backoff_retries must not be negative"))
	}
	return errors.Join(append(errs, push.Config{Endpoints: []push.Endpoint{rest.toEndpoint(0)}}.Validate())...)
}

// toEndpoint returns e for the engine.
func (e *writeEndpoint) toEndpoint(maxBytes int64) push.Endpoint {
	return push.Endpoint{
		Name: e.Name, URL: e.URL, Tenant: e.TenantID, Headers: e.Headers, Timeout: e.Timeout,
		BatchBytes: int(e.BatchSize), BatchWait: e.BatchWait,
		MinBackoff: e.MinBackoff, MaxBackoff: e.MaxBackoff, Retry429: e.Retry429,
		Window: e.Window, MaxBytes: maxBytes, AllowDefects: true, HTTP: e.HTTP.Prometheus(),
	}
}

// writeWAL is the block wal. What is not delivered is always on disk, so of its arguments
// only the one that divvy adds has an effect.
type writeWAL struct {
	Enabled          bool          `alloy:"enabled,attr,optional"`
	MaxSegmentAge    time.Duration `alloy:"max_segment_age,attr,optional"`
	MinReadFrequency time.Duration `alloy:"min_read_frequency,attr,optional"`
	MaxReadFrequency time.Duration `alloy:"max_read_frequency,attr,optional"`
	DrainTimeout     time.Duration `alloy:"drain_timeout,attr,optional"`

	// MaxBytes caps the log of each endpoint on disk; 0 is 10 GiB. Beyond it the oldest
	// lines are dropped and counted. The queues of tenants and the backlogs of other nodes count too.
	MaxBytes int64 `alloy:"max_bytes,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (w *writeWAL) SetToDefault() {
	*w = writeWAL{MaxSegmentAge: time.Hour, MinReadFrequency: 250 * time.Millisecond, MaxReadFrequency: time.Second, DrainTimeout: 30 * time.Second}
}

// Validate reports what could have no effect anywhere, and a cap below zero.
func (w *writeWAL) Validate() error {
	var errs []error
	if w.MaxSegmentAge < 0 || w.DrainTimeout < 0 || w.MinReadFrequency < 0 || w.MaxReadFrequency < w.MinReadFrequency {
		errs = append(errs, errors.New("max_segment_age and drain_timeout must not be negative; use 0 ≤ min_read_frequency ≤ max_read_frequency"))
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

// Validate reports that there is no endpoint, or some that cannot be told apart.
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

// buildConfig returns what the engine is to do.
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
		Cluster:        delivery.NewCluster(env),
	}
	var list []args.Endpoint
	for _, e := range a.Endpoints {
		identity := fmt.Sprintf("%q %q %q", e.Headers, e.HTTP.Identity(), e.TenantID)
		list = append(list, args.Endpoint{Name: e.Name, URL: e.URL, More: identity})
	}
	for i, name := range delivery.NameEndpoints(list) {
		e := a.Endpoints[i].toEndpoint(a.WAL.MaxBytes)
		e.Name = name
		c.Endpoints = append(c.Endpoints, e)
	}
	return c
}

// lokiWrite is one loki.write.
type lokiWrite struct {
	delivery.Component
	env    component.Env
	writer *push.Writer
}

func newWrite(env component.Env, a writeArguments) (component.Instance[writeArguments], error) {
	w, err := push.New(a.buildConfig(env))
	if err != nil {
		return nil, err
	}
	env.Export(writeExports{Receiver: Receiver{Sink: w}})
	return &lokiWrite{Component: delivery.Component{Engine: w, ID: env.ID, Items: "lines"}, env: env, writer: w}, nil
}

// Update replaces the endpoints; those that did not change keep running.
func (c *lokiWrite) Update(a writeArguments) error { return c.writer.Update(a.buildConfig(c.env)) }

// writeDebug is what the component page shows.
type writeDebug struct {
	Endpoints []writeStatus `alloy:"endpoint,block,optional"`
}

type writeStatus struct {
	Name          string           `alloy:"name,attr"`
	URL           string           `alloy:"url,attr"`
	SentLines     int64            `alloy:"sent_lines,attr"`
	PendingLines  int64            `alloy:"pending_lines,attr"`
	PendingBytes  int64            `alloy:"pending_bytes,attr"`
	OldestPending time.Time        `alloy:"oldest_pending,attr,optional"`
	Dropped       map[string]int64 `alloy:"dropped_lines,attr,optional"` // by reason
	FailingSince  time.Time        `alloy:"failing_since,attr,optional"`
	LastError     string           `alloy:"last_error,attr,optional"`
}

// DebugInfo shows the backlog of each endpoint.
func (c *lokiWrite) DebugInfo() any {
	var out writeDebug
	for _, s := range c.writer.Status() {
		out.Endpoints = append(out.Endpoints, writeStatus{
			Name: s.Name, URL: s.URL, SentLines: s.Sent, PendingLines: s.Backlog, PendingBytes: s.Bytes,
			OldestPending: s.Oldest, Dropped: s.Dropped, FailingSince: s.FailingSince, LastError: s.LastError,
		})
	}
	return out
}
