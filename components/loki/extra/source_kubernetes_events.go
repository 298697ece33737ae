package extra

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/kubeevents"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// SourceKubernetesEvents returns the component type loki.source.kubernetes_events.
func SourceKubernetesEvents() component.Kind {
	return component.Of[eventsArguments, component.None]("loki.source.kubernetes_events", newSourceEvents).
		As(accounting.RoleSource, component.OnlyReads, component.StoresPositions, component.IsIrregular).Shows(live.Logs)
}

// eventsArguments are the arguments of loki.source.kubernetes_events.
type eventsArguments struct {
	ForwardTo  []loki.Receiver   `alloy:"forward_to,attr"`
	JobName    string            `alloy:"job_name,attr,optional"`
	Namespaces []string          `alloy:"namespaces,attr,optional"` // empty: all
	LogFormat  string            `alloy:"log_format,attr,optional"`
	Client     kubernetes.Client `alloy:"client,block,optional"`
	Clustering *eventsClustering `alloy:"clustering,block,optional"`
}

// eventsClustering is the clustering block. If it is enabled, only one node of the cluster reads
// each namespace.
type eventsClustering struct {
	Enabled bool `alloy:"enabled,attr"`
}

// Values of log_format.
const (
	formatLogfmt = "logfmt"
	formatJSON   = "json"
)

// SetToDefault sets the documented defaults.
func (a *eventsArguments) SetToDefault() {
	*a = eventsArguments{JobName: "loki.source.kubernetes_events", LogFormat: formatLogfmt}
	a.Client.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *eventsArguments) Validate() error {
	errs := []error{a.Client.Validate()}
	if a.JobName == "" {
		errs = append(errs, errors.New("job_name must not be empty; loki.relabel can remove the label job"))
	}
	if a.LogFormat != formatLogfmt && a.LogFormat != formatJSON {
		errs = append(errs, fmt.Errorf("log_format must be %q or %q, not %q", formatLogfmt, formatJSON, a.LogFormat))
	}
	return errors.Join(errs...)
}

func (a *eventsArguments) buildSettings(env component.Env) (kubeevents.Settings, error) {
	client, err := kube.New(a.Client.Kube())
	if err != nil {
		return kubeevents.Settings{}, err
	}

	return kubeevents.Settings{
		Client:     client,
		Namespaces: slices.Compact(slices.Sorted(slices.Values(a.Namespaces))),
		JSON:       a.LogFormat == formatJSON,
		Job:        a.JobName,
		Next:       logs.Fanout(loki.Sinks(a.ForwardTo)),
		Share:      env.Once(a.Clustering != nil && a.Clustering.Enabled),
	}, nil
}

// A sourceEvents implements loki.source.kubernetes_events.
type sourceEvents struct {
	env    component.Env
	source *kubeevents.Source

	mu     sync.Mutex
	health component.Health // as last reported
}

// newSourceEvents builds the component. It sends no requests until Run.
func newSourceEvents(env component.Env, a eventsArguments) (component.Instance[eventsArguments], error) {
	settings, err := a.buildSettings(env)
	if err != nil {
		return nil, err
	}

	source := kubeevents.New(kubeevents.Config{
		Settings: settings,
		ID:       env.ID,
		Disk:     vfs.OS(),
		Dir:      env.Dir,
		Log:      env.Log,
		Live:     env.Live,
		Flow:     env.Flow,
	})
	return &sourceEvents{env: env, source: source}, nil
}

// Run reads events until ctx is done.
func (e *sourceEvents) Run(ctx context.Context) error { return e.source.Run(ctx) }

// Update applies new arguments. Reading resumes after the last event.
func (e *sourceEvents) Update(a eventsArguments) error {
	settings, err := a.buildSettings(e.env)
	if err != nil {
		return err
	}
	e.source.Update(settings)
	return nil
}

// ReceiveMessage receives a peer's progress in the namespaces that it has read.
func (e *sourceEvents) ReceiveMessage(from string, message []byte) {
	e.source.ReceiveMessage(from, message)
}

// Health reports errors from the API server, or else the nodes that read the events.
func (e *sourceEvents) Health() component.Health {
	h := component.Health{State: component.Healthy, Message: describeReaders(e.source.Status(), e.env.Self)}
	since, err := e.source.Err()
	if err != nil {
		h.State = component.Unhealthy
		h.Message = err.Error()
	}

	e.mu.Lock()
	defer e.mu.Unlock()

	if h.State != e.health.State || h.Message != e.health.Message {
		h.Since = since
		if since.IsZero() {
			h.Since = time.Now()
		}
		e.health = h
	}
	return e.health
}

// describeReaders returns a health message that lists the nodes that read the events.
func describeReaders(list []kubeevents.Status, self string) string {
	var local int
	var others []string
	for _, s := range list {
		if s.Reader == self {
			local++
		} else if s.Reader != "" {
			others = append(others, s.Reader)
		}
	}
	others = slices.Compact(slices.Sorted(slices.Values(others)))

	switch {
	case len(others) == 0:
		return "reading events"
	case local == 0:
		return "events are read by " + strings.Join(others, ", ")
	}
	return fmt.Sprintf("reading events of %d of %d namespaces; the others are read by %s",
		local, len(list), strings.Join(others, ", "))
}

// Sources returns the namespaces that this node reads.
func (e *sourceEvents) Sources() (list []status.Source) {
	for _, s := range e.source.Status() {
		if !s.Here {
			continue
		}

		source := status.Source{Name: "events", Open: s.Err == nil, Lines: s.Lines, Lag: loki.ComputeLag(s.Waiting)}
		if s.Namespace != "" {
			source.Name += " of " + s.Namespace
		}
		if s.Err != nil {
			source.Err = s.Err.Error()
		}
		list = append(list, source)
	}
	return list
}

// eventsDebug is the debug information on the component's page.
type eventsDebug struct {
	Controllers []eventsController `alloy:"event_controller,block,optional"`
}

// eventsController is the status of one namespace.
type eventsController struct {
	Namespace string    `alloy:"namespace,attr"` // "": all
	Last      time.Time `alloy:"last_event_timestamp,attr,optional"`
	ReadBy    string    `alloy:"read_by,attr,optional"`
	LastError string    `alloy:"last_error,attr,optional"`
}

// DebugInfo shows each namespace.
func (e *sourceEvents) DebugInfo() any {
	var d eventsDebug
	for _, s := range e.source.Status() {
		x := eventsController{Namespace: s.Namespace, Last: s.Last, ReadBy: s.Reader}
		if s.Err != nil {
			x.LastError = s.Err.Error()
		}
		d.Controllers = append(d.Controllers, x)
	}
	return d
}
