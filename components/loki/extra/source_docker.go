package extra

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/client"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/docker"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// SourceDocker returns the component type loki.source.docker.
func SourceDocker() component.Kind {
	return component.Of[dockerArguments, component.None]("loki.source.docker", newSourceDocker).
		As(accounting.RoleSource, component.OnlyReads, component.StoresPositions).Shows(live.Logs)
}

// dockerArguments are the arguments of loki.source.docker.
type dockerArguments struct {
	Host string `alloy:"host,attr"` // unix:///var/run/docker.sock, or a URL

	// Targets identify containers by __meta_docker_container_id. Targets without it are ignored.
	Targets   []args.Target   `alloy:"targets,attr"`
	ForwardTo []loki.Receiver `alloy:"forward_to,attr"`

	Labels       map[string]string `alloy:"labels,attr,optional"`        // added to every line
	RelabelRules args.RuleSet      `alloy:"relabel_rules,attr,optional"` // derive log labels from target labels

	// RefreshInterval is the interval for polling stopped containers if the daemon sends no start
	// events.
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`

	HTTP dockerHTTP `alloy:"http_client_config,block,optional"` // for http:// and https:// only
}

// dockerHTTP is the http_client_config block.
type dockerHTTP struct {
	Client args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the HTTP client defaults.
func (p *dockerHTTP) SetToDefault() { p.Client.SetToDefault() }

// Validate checks the HTTP client settings.
func (p *dockerHTTP) Validate() error { return p.Client.Validate() }

// SetToDefault sets the documented defaults.
func (a *dockerArguments) SetToDefault() {
	*a = dockerArguments{RefreshInterval: time.Minute}
	a.HTTP.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *dockerArguments) Validate() error {
	errs := []error{dockerclient.CheckHost(a.Host)}
	if a.RefreshInterval <= 0 {
		errs = append(errs, errors.New(`refresh_interval must be greater than 0, for instance "60s"`))
	}
	return errors.Join(errs...)
}

// A sourceDocker implements loki.source.docker.
type sourceDocker struct {
	env    component.Env
	source *docker.Source

	// Used only by the constructor and Update.
	args          dockerArguments
	client        *client.Client
	hasUnlabelled bool // some lines have no labels
	noContainers  bool // no target names a container

	mu     sync.Mutex
	health component.Health // as last reported
}

// newSourceDocker builds the component. It sends no requests until Run.
func newSourceDocker(env component.Env, a dockerArguments) (component.Instance[dockerArguments], error) {
	c := &sourceDocker{env: env}
	settings, err := c.buildSettings(a)
	if err != nil {
		return nil, err
	}

	c.source = docker.New(docker.Config{
		Settings: settings,
		ID:       env.ID,
		Disk:     vfs.OS(),
		Dir:      env.Dir,
		Log:      env.Log,
		Registry: env.Registry,
		Live:     env.Live,
		Flow:     env.Flow,
	})
	return c, nil
}

// buildSettings returns the engine's settings. It reuses the client if the host and the HTTP
// settings are unchanged.
func (d *sourceDocker) buildSettings(a dockerArguments) (docker.Settings, error) {
	if d.client == nil || a.Host != d.args.Host || !reflect.DeepEqual(a.HTTP, d.args.HTTP) {
		fresh, err := dockerclient.New(a.Host, a.HTTP.Client.Prometheus())
		if err != nil {
			return docker.Settings{}, err
		}
		d.client = fresh
	}
	d.args = a

	var rules []*relabel.Config
	if len(a.RelabelRules) > 0 {
		rules = args.Rules(a.RelabelRules)
	}

	settings := docker.Settings{
		Client:  d.client,
		Targets: docker.Targets(args.Targets(a.Targets), a.Labels, rules),
		Next:    logs.Fanout(loki.Sinks(a.ForwardTo)),
		Every:   a.RefreshInterval,
	}

	d.warnUnlabelled(settings.Targets)
	if noContainers := len(a.Targets) > 0 && len(settings.Targets) == 0; noContainers != d.noContainers {
		d.noContainers = noContainers
		if noContainers {
			d.env.Log.Warn("no target names a container, so no log is read: use targets of discovery.docker",
				"targets", len(a.Targets))
		}
	}

	reason := ""
	if d.noContainers && len(docker.Targets(args.Targets(a.Targets), nil, nil)) == 0 { // rules drop on purpose
		reason = "ignoring all targets, because none names a container; use targets of discovery.docker"
	}
	adapter.ReportIgnoredTargets(d.env.Flow, reason)
	return settings, nil
}

// warnUnlabelled logs a warning when targets start to produce lines without labels.
func (d *sourceDocker) warnUnlabelled(list []docker.Target) {
	hasUnlabelled := slices.ContainsFunc(list, docker.Target.IsBare)
	if hasUnlabelled && !d.hasUnlabelled {
		d.env.Log.Warn("lines have no labels, so receivers will reject them: " +
			"set labels, or use relabel_rules to derive labels from the targets")
	}
	d.hasUnlabelled = hasUnlabelled
}

// Run reads logs until ctx is done.
func (d *sourceDocker) Run(ctx context.Context) error { return d.source.Run(ctx) }

// Update applies new arguments without interrupting containers that remain targets.
func (d *sourceDocker) Update(a dockerArguments) error {
	settings, err := d.buildSettings(a)
	if err != nil {
		return err
	}
	d.source.Update(settings)
	return nil
}

// Health reports why logs cannot be read.
func (d *sourceDocker) Health() component.Health {
	h := component.Health{State: component.Unhealthy}
	if problem := d.source.Fault(); problem != "" {
		h.Message = "cannot read logs: " + problem
	} else {
		h = summariseContainers(d.source.Statuses())
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	if h.State != d.health.State || h.Message != d.health.Message {
		h.Since = time.Now()
		d.health = h
	}
	return d.health
}

// summariseContainers returns the health of the component. It is unhealthy if reading fails for a
// container whose logging driver supports it.
func summariseContainers(list []docker.Status) component.Health {
	var running, unreadable, failing int
	first := ""
	for _, s := range list {
		switch {
		case s.Unreadable:
			unreadable++
		case s.Problem != "":
			failing++
			if first == "" {
				first = fmt.Sprintf("%.12s: %s", s.ID, s.Problem)
			}
		case s.Running:
			running++
		}
	}

	if failing > 0 {
		text := fmt.Sprintf("cannot read %d of %d containers, such as %s", failing, len(list), first)
		return component.Health{State: component.Unhealthy, Message: text, Extent: condition.Extent{Local: failing}}
	}

	text := fmt.Sprintf("following %d of %d containers", running, len(list))
	if unreadable > 0 {
		text += fmt.Sprintf("; the logging driver of %d does not support reading", unreadable)
	}
	return component.Health{State: component.Healthy, Message: text}
}

// dockerDebug is the debug information on the component's page.
type dockerDebug struct {
	Targets []dockerTarget `alloy:"targets_info,block,optional"`
}

// dockerTarget is the status of one container.
type dockerTarget struct {
	ID         string `alloy:"id,attr"`
	LastError  string `alloy:"last_error,attr"`
	Labels     string `alloy:"labels,attr"`
	IsRunning  bool   `alloy:"is_running,attr"`  // its log is followed
	ReadOffset string `alloy:"read_offset,attr"` // time of the last line
}

// DebugInfo shows all containers.
func (d *sourceDocker) DebugInfo() any {
	var out dockerDebug
	for _, s := range d.source.Statuses() {
		t := dockerTarget{ID: s.ID, LastError: s.Problem, Labels: s.Labels, IsRunning: s.Running}
		if !s.Read.IsZero() {
			t.ReadOffset = s.Read.Format(time.RFC3339Nano)
		}
		out.Targets = append(out.Targets, t)
	}
	return out
}

// Sources returns the containers.
func (d *sourceDocker) Sources() []status.Source {
	all := d.source.Statuses()
	list := make([]status.Source, len(all))
	for i, s := range all {
		list[i] = status.Source{
			Name:  s.Name,
			Open:  s.Running,
			Lines: s.Lines,
			Lag:   loki.ComputeLag(s.Waiting),
			Err:   s.Problem,
		}
		if s.Name == "" {
			list[i].Name = s.ID
		}
		if s.Unreadable {
			list[i].Err = ""
			list[i].Skipped = "its logging driver does not support reading"
		}
	}
	return list
}

// Losses counts truncated and damaged lines.
func (d *sourceDocker) Losses() []status.Loss { return loki.CollectLosses(d.source.Losses()) }

// ListCounts implements component.Accountant.
func (d *sourceDocker) ListCounts() []accounting.Entry { return loki.ConvertLosses(d.Losses()) }
