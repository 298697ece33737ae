package operator

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/relabel"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube"
)

// A Kind is the plural API name of a custom resource.
type Kind string

// The kinds that an Engine can watch.
const (
	PodMonitors     Kind = "podmonitors"
	ServiceMonitors Kind = "servicemonitors"
	Probes          Kind = "probes"
	ScrapeConfigs   Kind = "scrapeconfigs"
)

// Config selects the objects that an Engine watches and sets their defaults.
type Config struct {
	Kind       Kind
	API        *rest.Config      // the API server; the Engine sets its own rate limits
	Namespaces []string          // namespaces to watch; empty: all
	Selector   labels.Selector   // label selector for objects; nil: all
	Rules      []*relabel.Config // target relabelling rules, applied before the object's own
	Scrape     Defaults

	// Classes are the scrape classes. Their names are distinct, and at most one is the default.
	Classes []monitoringv1.ScrapeClass

	// Role is the discovery role for service monitors: endpoints (the default) or endpointslice.
	Role string

	// FileAccess lets objects name files of this machine: certificates,
	// credentials and lists of targets.
	FileAccess bool

	// Isolation restricts objects to the pods of their own namespace; zero: none is restricted.
	Isolation kube.Isolation

	// Sharing is the node whose pods PodMonitors are limited to; nil: they get all pods.
	Sharing *owner.HostWatcher

	// SyncTimeout is how long the initial sync may take before Health reports an error; zero means
	// one minute. The Engine keeps trying.
	SyncTimeout time.Duration

	Log      *slog.Logger          // nil discards
	Registry prometheus.Registerer // nil: metrics are kept but not shown; Update ignores it

	// Publish receives each list of jobs, sorted by name. It must not modify the list.
	Publish func(jobs []*Job)

	// ReusesTargets lets the Engine overwrite the Targets of a job once Publish has returned from a
	// list without that job. This makes changes of large jobs much cheaper.
	ReusesTargets bool
}

// Defaults holds the scrape settings for objects that omit them.
type Defaults struct {
	Interval    time.Duration // zero is a minute
	Timeout     time.Duration // zero is 10 s, or Interval where that is less
	SampleLimit uint          // zero: none

	NativeHistograms  bool
	ClassicHistograms bool // in addition to native histograms
	ConvertToNHCB     bool

	BucketLimit  uint    // of a native histogram; zero: none
	BucketFactor float64 // minimum growth factor between buckets; zero: no limit
}

const (
	defaultInterval    = time.Minute
	defaultTimeout     = 10 * time.Second
	defaultSyncTimeout = time.Minute
)

// Validate returns all errors in c, joined. It does not modify c.
func (c *Config) Validate() error {
	var errs []error
	switch c.Kind {
	case PodMonitors, ServiceMonitors, Probes, ScrapeConfigs:
	default:
		errs = append(errs, fmt.Errorf("unknown kind of custom resource %q", c.Kind))
	}

	switch c.Role {
	case "", "endpoints", "endpointslice":
	default:
		errs = append(errs, fmt.Errorf("unknown Kubernetes role %q: use endpoints or endpointslice", c.Role))
	}

	if c.API == nil {
		errs = append(errs, errors.New("API server is not set"))
	}
	if c.Publish == nil {
		errs = append(errs, errors.New("publish is not set"))
	}
	return errors.Join(errs...)
}
