package pyroscope

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/profiles/scrape"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/reachability"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Scrape returns the component type pyroscope.scrape.
func Scrape() component.Kind {
	return component.Of[scrapeArguments, component.None]("pyroscope.scrape", newScrape).
		As(accounting.RoleSampler, component.Scrapes, component.NamesScrapeJob).Shows(live.Profiles)
}

// defaultDeltaDuration is the default of delta_profiling_duration. This value always means one
// second less than scrape_interval.
const defaultDeltaDuration = 14 * time.Second

// scrapeArguments are the arguments of pyroscope.scrape.
type scrapeArguments struct {
	Targets   []args.Target `alloy:"targets,attr"`
	ForwardTo []Receiver    `alloy:"forward_to,attr"`

	JobName        string        `alloy:"job_name,attr,optional"` // empty: the component's ID
	Params         url.Values    `alloy:"params,attr,optional"`
	ScrapeInterval time.Duration `alloy:"scrape_interval,attr,optional"`
	ScrapeTimeout  time.Duration `alloy:"scrape_timeout,attr,optional"` // in addition to the profile's duration
	Scheme         string        `alloy:"scheme,attr,optional"`

	// DeltaDuration is the duration of profiles with delta = true. It is truncated to whole
	// seconds, as pprof requires.
	DeltaDuration time.Duration `alloy:"delta_profiling_duration,attr,optional"`

	HTTP args.HTTPClient `alloy:",squash"`

	Profiling  profilingConfig           `alloy:"profiling_config,block,optional"`
	Clustering *adapter.ScrapeClustering `alloy:"clustering,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *scrapeArguments) SetToDefault() {
	*a = scrapeArguments{
		Scheme:         "http",
		ScrapeInterval: 15 * time.Second,
		ScrapeTimeout:  18 * time.Second,
		DeltaDuration:  defaultDeltaDuration,
	}
	a.HTTP.SetToDefault()
	a.Profiling.SetToDefault()
}

// Validate reports all invalid arguments and combinations.
func (a *scrapeArguments) Validate() error {
	errs := []error{a.validateTimes(), a.HTTP.WithoutHost().Validate(), a.HTTP.ValidateHost()}
	if a.Scheme != "http" && a.Scheme != "https" {
		errs = append(errs, fmt.Errorf(`scheme must be "http" or "https", not %q`, a.Scheme))
	}

	seen := map[string]bool{}
	for _, c := range a.Profiling.Custom {
		if seen[c.Name] {
			errs = append(errs, fmt.Errorf("profile.custom %q is there twice: give each block a label of its own", c.Name))
		}
		seen[c.Name] = true
	}
	return errors.Join(errs...)
}

// validateTimes requires that a delta profile ends before the next scrape starts.
func (a *scrapeArguments) validateTimes() error {
	switch {
	case a.ScrapeTimeout <= 0:
		return fmt.Errorf("scrape_timeout must be greater than 0, not %s", a.ScrapeTimeout)
	case a.ScrapeInterval < time.Millisecond:
		return fmt.Errorf("scrape_interval must be at least 1ms, not %s", a.ScrapeInterval)
	}

	if !slices.ContainsFunc(a.Profiling.listTypes(), func(t scrape.Type) bool { return t.Lasts }) {
		return nil
	}

	switch {
	case a.ScrapeInterval < 2*time.Second:
		return fmt.Errorf("scrape_interval must be at least 2s where a profile has delta = true, not %s", a.ScrapeInterval)
	case a.DeltaDuration == defaultDeltaDuration:
		return nil
	case a.DeltaDuration <= time.Second:
		return fmt.Errorf("delta_profiling_duration must be longer than 1s, not %s", a.DeltaDuration)
	case a.DeltaDuration > a.ScrapeInterval-time.Second:
		return fmt.Errorf("delta_profiling_duration (%s) must be at least 1s shorter than scrape_interval (%s)",
			a.DeltaDuration, a.ScrapeInterval)
	}
	return nil
}

// isClustered reports whether the targets are shared among the nodes of a cluster.
func (a *scrapeArguments) isClustered() bool { return a.Clustering != nil && a.Clustering.Enabled }

func (a *scrapeArguments) buildConfig(env component.Env) scrape.Config {
	c := scrape.Config{
		JobName:     telemetry.Text(a.JobName),
		Interval:    a.ScrapeInterval,
		Timeout:     a.ScrapeTimeout,
		Scheme:      a.Scheme,
		PathPrefix:  a.Profiling.PathPrefix,
		Params:      a.Params,
		Types:       a.Profiling.listTypes(),
		HTTP:        a.HTTP.WithoutHost().Prometheus(),
		Host:        a.HTTP.Host(),
		Memory:      env.Memory,
		Drain:       env.Drain,
		Self:        env.Self,
		View:        env.View,
		Lease:       env.Lease,
		Quarantine:  env.Quarantine,
		Log:         env.Log,
		Registry:    env.Registry,
		Live:        env.Live,
		Flow:        env.Flow,
		Dial:        env.Dial,
		SendMessage: env.SendMessage,
		Reaches:     env.Reaches,
	}

	if a.DeltaDuration != defaultDeltaDuration {
		c.Lasting = a.DeltaDuration
	}
	if c.JobName == "" {
		c.JobName = telemetry.ToAlloyID(env.ID)
	}

	if a.isClustered() {
		c.ExcludedLabels = a.Clustering.ExcludedLabels
	} else {
		c.View = cell.New(owner.Alone(env.Self))
		c.Lease = nil
	}
	return c
}

// A pyroscopeScrape implements pyroscope.scrape.
type pyroscopeScrape struct {
	env  component.Env
	pool *scrape.Pool

	primed atomic.Bool // has targets, or needs none because clustering is off

	mu        sync.Mutex
	forwardTo []profiles.Sink
	clustered bool
}

func newScrape(env component.Env, a scrapeArguments) (component.Instance[scrapeArguments], error) {
	pool, err := scrape.New(a.buildConfig(env))
	if err != nil {
		return nil, err
	}

	c := &pyroscopeScrape{env: env, pool: pool}
	c.applyArguments(a)
	return c, nil
}

// Run scrapes profiles until ctx is done, then finishes the scrapes in flight.
func (s *pyroscopeScrape) Run(ctx context.Context) error { return s.pool.Run(ctx) }

// Update applies new arguments. The remaining targets keep their state.
func (s *pyroscopeScrape) Update(a scrapeArguments) error {
	if err := s.pool.Update(a.buildConfig(s.env)); err != nil {
		return err
	}
	s.applyArguments(a)
	return nil
}

// applyArguments passes receivers and targets to the pool.
func (s *pyroscopeScrape) applyArguments(a scrapeArguments) {
	s.mu.Lock()
	s.clustered = a.isClustered()
	sinks := Sinks(a.ForwardTo)
	if s.forwardTo == nil || !slices.Equal(sinks, s.forwardTo) {
		s.forwardTo = append([]profiles.Sink{}, sinks...)
		s.pool.SetSink(profiles.Fanout(s.forwardTo))
	}
	s.mu.Unlock()

	s.pool.SetTargets(args.Targets(a.Targets))
	s.primed.Store(len(a.Targets) > 0 || !a.isClustered())
}

// Primed reports whether the component has targets, or needs none.
func (s *pyroscopeScrape) Primed() bool { return s.primed.Load() }

// AwaitsTargets reports whether only a first target is needed for Primed.
func (s *pyroscopeScrape) AwaitsTargets() bool { return !s.primed.Load() }

// ReceiveMessage receives a peer's handover message.
func (s *pyroscopeScrape) ReceiveMessage(from string, message []byte) {
	s.pool.ReceiveMessage(from, message)
}

// isClustered reports whether the targets are shared.
func (s *pyroscopeScrape) isClustered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clustered
}

// Targets returns the targets: see component.Scraper.
func (s *pyroscopeScrape) Targets() []status.Target {
	clustered := s.isClustered()
	list := s.pool.Targets()
	for i := range list {
		list[i].Component = s.env.ID
		list[i].Clustered = clustered
	}
	return list
}

// TargetSummary summarises the target list: see component.Scraper.
func (s *pyroscopeScrape) TargetSummary() status.TargetSummary {
	targetSummary := s.pool.TargetSummary()
	targetSummary.Component = s.env.ID
	targetSummary.Clustered = s.isClustered()
	return targetSummary
}

// Costs returns the cost of each target: see component.Weigher.
func (s *pyroscopeScrape) Costs() []status.Cost {
	clustered := s.isClustered()
	costs := s.pool.Costs()
	for i := range costs {
		costs[i].Shared = clustered
	}
	return costs
}

// Scrapes returns the recent slots of a target: see component.Scraper.
func (s *pyroscopeScrape) Scrapes(key owner.Key) []status.Scrape { return s.pool.Scrapes(key) }

// NewProbe returns the settings with which a target is fetched: see component.Prober.
func (s *pyroscopeScrape) NewProbe(key owner.Key) *reachability.Target { return s.pool.NewProbe(key) }

// Discovered returns the discovered labels of a target: see component.Scraper.
func (s *pyroscopeScrape) Discovered(key owner.Key) (telemetry.Labels, bool) {
	return s.pool.Discovered(key)
}

// Origins returns the discovered labels of the selected targets: see component.Scraper.
func (s *pyroscopeScrape) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	return s.pool.Origins(wanted)
}

// scrapeDebug is the debug information on the component's page.
type scrapeDebug struct {
	Targets []scrapeTarget `alloy:"target,block,optional"`
}

type scrapeTarget struct {
	Job                string            `alloy:"job,attr"`
	URL                string            `alloy:"url,attr"`
	Health             string            `alloy:"health,attr"`
	Labels             map[string]string `alloy:"labels,attr"`
	LastError          string            `alloy:"last_error,attr,optional"`
	LastScrape         time.Time         `alloy:"last_scrape,attr"`
	LastScrapeDuration time.Duration     `alloy:"last_scrape_duration,attr,optional"`
}

// DebugInfo shows the last scrape of each profile type for this node's targets.
func (s *pyroscopeScrape) DebugInfo() any {
	var d scrapeDebug
	for _, t := range s.pool.Profiles() {
		d.Targets = append(d.Targets, scrapeTarget{
			Job:                t.Job,
			URL:                t.URL,
			Health:             t.Health,
			Labels:             t.Labels.Map(),
			LastError:          t.Err,
			LastScrape:         t.At,
			LastScrapeDuration: t.Duration,
		})
	}
	return d
}
