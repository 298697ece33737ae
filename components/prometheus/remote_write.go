package prometheus

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage/remote/azuread"
	"github.com/prometheus/prometheus/storage/remote/googleiam"
	"github.com/prometheus/sigv4"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/remotewrite"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// RemoteWrite returns the component type prometheus.remote_write.
func RemoteWrite() component.Kind {
	kind := component.Of[remoteWriteArguments, remoteWriteExports]("prometheus.remote_write", newRemoteWrite).
		As(accounting.RoleWriter, component.StoresQueue).Shows(live.Metrics)
	kind.LintUsage = adapter.LintRemovedLabels("series", remoteWriteArguments.listRules, "labels_to_copy")
	return kind
}

// remoteWriteArguments are the arguments of prometheus.remote_write.
type remoteWriteArguments struct {
	ExternalLabels map[string]string      `alloy:"external_labels,attr,optional"`
	Endpoints      []*remoteWriteEndpoint `alloy:"endpoint,block,optional"`
	WAL            remoteWriteWAL         `alloy:"wal,block,optional"`
}

// listRules returns the rules of each endpoint.
func (a remoteWriteArguments) listRules() (lists [][]*args.Rule) {
	for _, e := range a.Endpoints {
		lists = append(lists, e.Rules)
	}
	return lists
}

// remoteWriteEndpoint is the block endpoint: one receiver.
type remoteWriteEndpoint struct {
	Name             string            `alloy:"name,attr,optional"`
	URL              string            `alloy:"url,attr" check:"url"`
	Timeout          time.Duration     `alloy:"remote_timeout,attr,optional"`
	Headers          map[string]string `alloy:"headers,attr,optional"`
	Exemplars        bool              `alloy:"send_exemplars,attr,optional"`
	NativeHistograms bool              `alloy:"send_native_histograms,attr,optional"`
	Message          string            `alloy:"protobuf_message,attr,optional"`
	RoundRobinDNS    bool              `alloy:"round_robin_dns,attr,optional"`
	HTTP             args.HTTPClient   `alloy:",squash"`

	// Window is the receiver's out-of-order window. The argument is specific to divvy. With 0 the
	// receiver accepts any order, and nodes do not wait for each other's older samples.
	Window time.Duration `alloy:"order_window,attr,optional"`

	// MaxTenants limits the values of __tenant_id__. The argument is specific to divvy.
	MaxTenants int `alloy:"max_tenants,attr,optional"`

	// These arguments are specific to divvy too, because Alloy neither routes tenants nor separates replicas.
	TenantHeader string `alloy:"tenant_header,attr,optional"`
	ClusterLabel string `alloy:"ha_cluster_label,attr,optional"`
	ReplicaLabel string `alloy:"ha_replica_label,attr,optional"`

	Queue    remoteWriteQueue    `alloy:"queue_config,block,optional"`
	Metadata remoteWriteMetadata `alloy:"metadata_config,block,optional"`
	Rules    []*args.Rule        `alloy:"write_relabel_config,block,optional"`
	SigV4    *remoteWriteSigV4   `alloy:"sigv4,block,optional"`
	AzureAD  *remoteWriteAzureAD `alloy:"azuread,block,optional"`
	Google   *remoteWriteGoogle  `alloy:"google_iam,block,optional"`
}

// SetToDefault sets the documented defaults.
func (e *remoteWriteEndpoint) SetToDefault() {
	*e = remoteWriteEndpoint{
		Timeout:          30 * time.Second,
		Exemplars:        true,
		NativeHistograms: true,
		Message:          remotewrite.Message1,
		Window:           time.Hour,
		MaxTenants:       5000,
		TenantHeader:     "X-Scope-OrgID",
		ClusterLabel:     "cluster",
		ReplicaLabel:     "__replica__",
	}
	e.HTTP.SetToDefault()
	e.HTTP.EnableHTTP2 = false
	e.Queue.SetToDefault()
	e.Metadata.SetToDefault()
}

// Validate returns all errors of the endpoint, joined.
func (e *remoteWriteEndpoint) Validate() error {
	rest := *e
	err := e.HTTP.Validate()
	if err != nil {
		rest.HTTP = args.HTTPClient{} // an invalid client cannot be converted
	}
	return errors.Join(err, remotewrite.Config{Endpoints: []remotewrite.Endpoint{rest.buildEndpoint(0)}}.Validate())
}

// remoteWriteQueue is the block queue_config.
type remoteWriteQueue struct {
	Capacity   int `alloy:"capacity,attr,optional"`
	MaxShards  int `alloy:"max_shards,attr,optional"`
	MinShards  int `alloy:"min_shards,attr,optional"`
	MaxSamples int `alloy:"max_samples_per_send,attr,optional"`

	// BatchDeadline applies to samples with a tenant. The others are sent after 250 ms, if a sender
	// is free.
	BatchDeadline time.Duration `alloy:"batch_send_deadline,attr,optional"`

	MinBackoff   time.Duration `alloy:"min_backoff,attr,optional"`
	MaxBackoff   time.Duration `alloy:"max_backoff,attr,optional"`
	Retry429     bool          `alloy:"retry_on_http_429,attr,optional"`
	SampleMaxAge time.Duration `alloy:"sample_age_limit,attr,optional"`

	// Retry4xx retries requests that are rejected with 401, 403, 404 and similar statuses, although
	// the remote write specification requires dropping them. The argument is specific to divvy.
	Retry4xx bool `alloy:"retry_on_http_4xx,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (q *remoteWriteQueue) SetToDefault() {
	*q = remoteWriteQueue{
		Capacity:      10_000,
		MaxShards:     50,
		MinShards:     1,
		MaxSamples:    2000,
		BatchDeadline: 5 * time.Second,
		MinBackoff:    30 * time.Millisecond,
		MaxBackoff:    5 * time.Second,
		Retry429:      true,
		Retry4xx:      true,
	}
}

// remoteWriteMetadata is the block metadata_config.
type remoteWriteMetadata struct {
	Send       bool          `alloy:"send,attr,optional"`
	Interval   time.Duration `alloy:"send_interval,attr,optional"`
	MaxSamples int           `alloy:"max_samples_per_send,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (m *remoteWriteMetadata) SetToDefault() {
	*m = remoteWriteMetadata{Send: true, Interval: time.Minute, MaxSamples: 2000}
}

// remoteWriteWAL is the wal block. Samples stay on disk until they are delivered or the size limit
// is reached, and are deleted immediately after delivery. The three durations are therefore
// accepted and have no effect. In particular, max_keepalive_time does not delete undelivered
// samples.
type remoteWriteWAL struct {
	TruncateFrequency time.Duration `alloy:"truncate_frequency,attr,optional"`
	MinKeepaliveTime  time.Duration `alloy:"min_keepalive_time,attr,optional"`
	MaxKeepaliveTime  time.Duration `alloy:"max_keepalive_time,attr,optional"`

	// MaxBytes limits the queue of each endpoint on disk; 0 means 10 GiB. Beyond it the oldest
	// samples are dropped and counted. The argument is specific to divvy.
	MaxBytes int64 `alloy:"max_bytes,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (w *remoteWriteWAL) SetToDefault() {
	*w = remoteWriteWAL{
		TruncateFrequency: 2 * time.Hour,
		MinKeepaliveTime:  5 * time.Minute,
		MaxKeepaliveTime:  8 * time.Hour,
	}
}

// Validate reports inconsistent durations and a negative size limit.
func (w *remoteWriteWAL) Validate() error {
	switch {
	case w.TruncateFrequency <= 0:
		return errors.New("truncate_frequency must be greater than 0")
	case w.MaxKeepaliveTime <= w.MinKeepaliveTime:
		return errors.New("min_keepalive_time must be smaller than max_keepalive_time")
	case w.MaxBytes < 0:
		return errors.New("max_bytes must not be negative")
	}
	return nil
}

// remoteWriteSigV4 is the block sigv4: requests are signed for AWS.
type remoteWriteSigV4 struct {
	Region      string            `alloy:"region,attr,optional"` // empty: see resolveRegions
	AccessKey   string            `alloy:"access_key,attr,optional"`
	SecretKey   alloytypes.Secret `alloy:"secret_key,attr,optional"`
	Profile     string            `alloy:"profile,attr,optional"`
	RoleARN     string            `alloy:"role_arn,attr,optional"`
	ExternalID  string            `alloy:"external_id,attr,optional"`
	FIPS        bool              `alloy:"use_fips_sts_endpoint,attr,optional"`
	ServiceName string            `alloy:"service_name,attr,optional"`
}

// remoteWriteAzureAD is the block azuread: requests are authorised by Entra ID.
type remoteWriteAzureAD struct {
	ManagedIdentity  *azureManagedIdentity  `alloy:"managed_identity,block,optional"`
	WorkloadIdentity *azureWorkloadIdentity `alloy:"workload_identity,block,optional"`
	OAuth            *azureOAuth            `alloy:"oauth,block,optional"`
	SDK              *azureSDK              `alloy:"sdk,block,optional"`
	Cloud            string                 `alloy:"cloud,attr,optional"`
	Scope            string                 `alloy:"scope,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *remoteWriteAzureAD) SetToDefault() { *a = remoteWriteAzureAD{Cloud: azuread.AzurePublic} }

type azureManagedIdentity struct {
	ClientID string `alloy:"client_id,attr"`
}

type azureWorkloadIdentity struct {
	ClientID      string `alloy:"client_id,attr"`
	TenantID      string `alloy:"tenant_id,attr"`
	TokenFilePath string `alloy:"token_file_path,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (w *azureWorkloadIdentity) SetToDefault() {
	*w = azureWorkloadIdentity{TokenFilePath: azuread.DefaultWorkloadIdentityTokenPath}
}

type azureOAuth struct {
	ClientID     string            `alloy:"client_id,attr"`
	ClientSecret alloytypes.Secret `alloy:"client_secret,attr"`
	TenantID     string            `alloy:"tenant_id,attr"`
}

var azureTenantID = regexp.MustCompile(`^[0-9A-Za-z.-]+$`)

// Validate reports a tenant that the SDK would reject.
func (o *azureOAuth) Validate() error {
	if !azureTenantID.MatchString(o.TenantID) {
		return errors.New("tenant_id must consist of letters, digits, dots and hyphens")
	}
	return nil
}

type azureSDK struct {
	TenantID string `alloy:"tenant_id,attr"`
}

// remoteWriteGoogle is the block google_iam: requests are authorised by Google
// Cloud; without a file, by the credentials of the machine.
type remoteWriteGoogle struct {
	CredentialsFile string `alloy:"credentials_file,attr,optional"`
}

// remoteWriteExports are the exports of prometheus.remote_write.
type remoteWriteExports struct {
	Receiver args.Receiver `alloy:"receiver,attr"`
}

// SetToDefault sets the documented defaults.
func (a *remoteWriteArguments) SetToDefault() {
	*a = remoteWriteArguments{}
	a.WAL.SetToDefault()
}

// Stamps returns the labels that are added to each series: see component.Stamper.
func (a remoteWriteArguments) Stamps() map[string]string { return a.ExternalLabels }

// Validate reports indistinguishable endpoints.
func (a *remoteWriteArguments) Validate() error { return a.buildConfig(component.Env{}).Validate() }

// buildConfig converts the arguments for the engine.
func (a *remoteWriteArguments) buildConfig(env component.Env) remotewrite.Config {
	c := remotewrite.Config{
		ExternalLabels: labels.FromMap(a.ExternalLabels),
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
		var more strings.Builder
		fmt.Fprintf(&more, "%q %q", e.Headers, e.HTTP.Identity())
		for _, r := range e.Rules {
			more.WriteString(r.Line())
		}
		list = append(list, args.Endpoint{Name: e.Name, URL: e.URL, More: more.String()})
	}

	for i, name := range adapter.NameEndpoints(list) {
		e := a.Endpoints[i].buildEndpoint(a.WAL.MaxBytes)
		e.Name = name
		c.Endpoints = append(c.Endpoints, e)
	}
	return c
}

// buildEndpoint converts e for the engine.
func (e *remoteWriteEndpoint) buildEndpoint(maxBytes int64) remotewrite.Endpoint {
	q := e.Queue
	m := e.Metadata
	out := remotewrite.Endpoint{
		Name:             e.Name,
		URL:              e.URL,
		Timeout:          e.Timeout,
		Headers:          args.TrimHeaders(e.Headers),
		Message:          e.Message,
		Exemplars:        e.Exemplars,
		NativeHistograms: e.NativeHistograms,
		RoundRobinDNS:    e.RoundRobinDNS,
		MaxBytes:         maxBytes,
		AllowDefects:     true,
		Window:           e.Window,
		MaxTenants:       e.MaxTenants,
		TenantHeader:     e.TenantHeader,
		ClusterLabel:     e.ClusterLabel,
		ReplicaLabel:     e.ReplicaLabel,
		Queue: remotewrite.Queue{
			Capacity:     q.Capacity,
			MinLanes:     q.MinShards,
			MaxLanes:     max(q.MinShards, q.MaxShards),
			MaxSamples:   q.MaxSamples,
			MinBackoff:   q.MinBackoff,
			MaxBackoff:   q.MaxBackoff,
			Retry429:     q.Retry429,
			DropBarred:   !q.Retry4xx,
			SampleMaxAge: q.SampleMaxAge,

			BatchDeadline: max(q.BatchDeadline, time.Millisecond), // 0 would select the default
		},
		Metadata: remotewrite.Metadata{Send: m.Send, Interval: m.Interval, MaxEntries: m.MaxSamples},
		Rules:    args.Rules(e.Rules),
		HTTP:     e.HTTP.Prometheus(),
		SigV4:    e.SigV4.toPrometheus(),
		AzureAD:  e.AzureAD.toPrometheus(),
	}
	if e.Google != nil {
		out.GoogleIAM = &googleiam.Config{CredentialsFile: e.Google.CredentialsFile}
	}
	return out
}

func (s *remoteWriteSigV4) toPrometheus() *sigv4.SigV4Config {
	if s == nil {
		return nil
	}
	return &sigv4.SigV4Config{
		Region:             s.Region,
		AccessKey:          s.AccessKey,
		SecretKey:          config.Secret(s.SecretKey),
		Profile:            s.Profile,
		RoleARN:            s.RoleARN,
		ExternalID:         s.ExternalID,
		UseFIPSSTSEndpoint: s.FIPS,
		ServiceName:        s.ServiceName,
	}
}

func (a *remoteWriteAzureAD) toPrometheus() *azuread.AzureADConfig {
	if a == nil {
		return nil
	}

	out := &azuread.AzureADConfig{Cloud: a.Cloud, Scope: a.Scope}
	if m := a.ManagedIdentity; m != nil {
		out.ManagedIdentity = &azuread.ManagedIdentityConfig{ClientID: m.ClientID}
	}
	if w := a.WorkloadIdentity; w != nil {
		out.WorkloadIdentity = &azuread.WorkloadIdentityConfig{
			ClientID:      w.ClientID,
			TenantID:      w.TenantID,
			TokenFilePath: w.TokenFilePath,
		}
	}
	if o := a.OAuth; o != nil {
		out.OAuth = &azuread.OAuthConfig{
			ClientID:     o.ClientID,
			ClientSecret: config.Secret(o.ClientSecret),
			TenantID:     o.TenantID,
		}
	}
	if s := a.SDK; s != nil {
		out.SDK = &azuread.SDKConfig{TenantID: s.TenantID}
	}
	return out
}

// remoteWrite is one prometheus.remote_write.
type remoteWrite struct {
	adapter.Delivery
	env    component.Env
	writer *remotewrite.Writer
}

// IsRejected serves divvy fleet why: see remotewrite.Writer.IsRejected.
func (w *remoteWrite) IsRejected(endpoint int, series telemetry.Labels, tenant string) bool {
	return w.writer.IsRejected(endpoint, series, tenant)
}

func newRemoteWrite(env component.Env, a remoteWriteArguments) (component.Instance[remoteWriteArguments], error) {
	cfg := a.buildConfig(env)
	if err := resolveRegions(&cfg); err != nil {
		return nil, err
	}

	w, err := remotewrite.New(cfg)
	if err != nil {
		return nil, err
	}

	env.Export(remoteWriteExports{Receiver: args.Receiver{Sink: w}})
	return &remoteWrite{
		DeliveryEngine: w,
		ID:             env.ID,
		Items:          "samples",
		env:            env,
		writer:         w,
	}, nil
}

// Update replaces the endpoints. Unchanged endpoints keep running.
func (w *remoteWrite) Update(a remoteWriteArguments) error {
	cfg := a.buildConfig(w.env)
	if err := resolveRegions(&cfg); err != nil {
		return err
	}
	return w.writer.Update(cfg)
}

// remoteWriteDebug is the debug information on the component's page.
type remoteWriteDebug struct {
	Endpoints []remoteWriteStatus `alloy:"endpoint,block,optional"`
}

type remoteWriteStatus struct {
	Name           string    `alloy:"name,attr"`
	URL            string    `alloy:"url,attr"`
	Shards         int       `alloy:"shards,attr"`
	PendingSamples int64     `alloy:"pending_samples,attr"`
	PendingBytes   int64     `alloy:"pending_bytes,attr"`
	OldestPending  time.Time `alloy:"oldest_pending,attr,optional"`
	FailingSince   time.Time `alloy:"failing_since,attr,optional"`
	LastError      string    `alloy:"last_error,attr,optional"`

	TenantCount int                 `alloy:"tenants,attr,optional"`
	TenantError string              `alloy:"tenant_error,attr,optional"`
	Tenants     []remoteWriteTenant `alloy:"tenant,block,optional"`
}

// remoteWriteTenant has the fields of status.Tenant.
type remoteWriteTenant struct {
	Name    string        `alloy:"name,attr"`
	Sent    int64         `alloy:"sent_samples,attr"`
	Dropped int64         `alloy:"dropped_samples,attr,optional"`
	Retried int64         `alloy:"retries,attr,optional"`
	Backlog int64         `alloy:"pending_samples,attr,optional"`
	Lag     time.Duration `alloy:"lag,attr,optional"`
	Err     string        `alloy:"last_error,attr,optional"`
}

// DebugInfo shows the backlog of each endpoint.
func (w *remoteWrite) DebugInfo() any {
	var out remoteWriteDebug
	for _, s := range w.writer.Status() {
		var tenants []remoteWriteTenant
		for _, t := range s.Tenants {
			tenants = append(tenants, remoteWriteTenant(t))
		}

		out.Endpoints = append(out.Endpoints, remoteWriteStatus{
			Name:           s.Name,
			URL:            s.URL,
			Shards:         s.Lanes,
			PendingSamples: s.Backlog,
			PendingBytes:   s.Bytes,
			OldestPending:  s.Oldest,
			FailingSince:   s.FailingSince,
			LastError:      s.LastError,
			TenantCount:    s.TenantCount,
			TenantError:    s.TenantErr,
			Tenants:        tenants,
		})
	}
	return out
}

// TakeEndpointSnapshot serves divvy fleet why: see remotewrite.Writer.TakeEndpointSnapshot.
func (w *remoteWrite) TakeEndpointSnapshot(n int) (volume.Snapshot, bool) {
	return w.writer.TakeEndpointSnapshot(n)
}

// TakeSnapshots implements component.SeriesSource.
func (w *remoteWrite) TakeSnapshots() []volume.Snapshot { return w.writer.TakeSnapshots() }
