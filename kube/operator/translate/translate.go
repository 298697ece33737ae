// Package translate turns one custom resource of the Prometheus operator into
// scrape configurations.
//
//	object ─► operator's validation ─► operator's generator ─► YAML ─► Prometheus' parser
//
// The operator's generator writes a complete Prometheus configuration, of which only the scrape
// configurations are used. It runs on one object at a time, so that each error belongs to one
// object. Validation errors name the field.
//
// References to secrets and config maps are resolved from memory by a Lookup. Each reference is
// recorded, so that the object can be translated again when the content changes.
//
// Invariant: a result depends only on the object, the Config and the results of the Lookup.
//
// Invariant: equal rules are the same pointer, because thousands of objects share most of their
// rules.
//
// The package does no I/O and starts no watches.
package translate

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus-operator/prometheus-operator/pkg/operator"
	"github.com/prometheus-operator/prometheus-operator/pkg/prometheus"
	registry "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/relabel"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube"
)

// IsolationRemedy ends each error about a restricted object. It also names the chart's value, because
// the chart writes the argument.
const IsolationRemedy = "to allow it, add the object's namespace to trusted_namespaces (in the chart: trustedNamespaces)"

// Config holds the settings and defaults that apply to all objects.
type Config struct {
	Role       string            // discovery role for services: endpoints or endpointslice
	Rules      []*relabel.Config // target relabelling rules, applied before the object's own
	FileAccess bool              // objects may name files of this machine

	Classes   []monitoringv1.ScrapeClass // with distinct names, and at most one default
	Isolation kube.Isolation             // limits the credentials of classes that objects get

	Interval, Timeout time.Duration // defaults for objects that omit them
	SampleLimit       uint          // zero: none
	NativeHistograms  bool
	ClassicHistograms bool
	ConvertToNHCB     bool
	BucketLimit       uint    // zero: none
	BucketFactor      float64 // zero: no limit
}

// A Translator translates objects, one at a time.
type Translator struct {
	conf    Config
	parser  configParser
	metrics *operator.Metrics // required by the operator's code; not exported
}

// New returns a Translator.
func New(cfg Config) *Translator {
	return &Translator{
		conf:    cfg,
		parser:  newConfigParser(cfg),
		metrics: operator.NewMetrics(registry.NewRegistry()),
	}
}

// A Result is the translation of an object.
type Result struct {
	Scrapes []*config.ScrapeConfig // with unique names, in the order of the endpoints
	Refs    []Ref                  // references passed to the Lookup; also set on error
}

// Translate translates a *PodMonitor, *ServiceMonitor, *Probe or *ScrapeConfig.
// An error names the field; the result then has no scrape configurations.
func (t *Translator) Translate(obj runtime.Object, lookup Lookup) (res Result, err error) {
	defer func() {
		// The generator panics on input that the operator would have rejected earlier. That must
		// not affect other objects.
		if r := recover(); r != nil {
			res.Scrapes = nil
			err = fmt.Errorf("translate object: the generator panicked: %v", r)
		}
	}()

	s := newRefStore(lookup)
	text, err := t.generateConfig(obj.DeepCopyObject(), s) // the generator writes the class's files into it
	res.Refs = s.requested
	if err != nil {
		return res, err
	}

	res.Scrapes, err = t.parser.parse(text)
	if _, ok := obj.(*monitoringv1alpha1.ScrapeConfig); ok && len(res.Scrapes) == 1 {
		res.Scrapes = splitByDiscovery(res.Scrapes[0])
	}
	return res, err
}

// generateConfig checks obj and returns a Prometheus configuration for it.
func (t *Translator) generateConfig(obj runtime.Object, s *refStore) ([]byte, error) {
	in, err := t.validateObject(obj, s)
	if err != nil {
		return nil, err
	}

	g, err := prometheus.NewConfigGenerator(slog.New(slog.DiscardHandler), in.server,
		prometheus.WithInlineTLSConfig(), prometheus.WithEndpointSliceSupport(), prometheus.WithoutVersionCheck())
	if err != nil {
		return nil, fmt.Errorf("set up generator: %w", err)
	}

	return g.GenerateServerConfiguration(in.server, in.services, in.pods, in.probes, in.scrapes,
		s.builder, nil, nil, nil, nil)
}

// A generatorInput holds the arguments of the generator. One of the maps holds one object.
type generatorInput struct {
	server   *monitoringv1.Prometheus
	services map[string]*monitoringv1.ServiceMonitor
	pods     map[string]*monitoringv1.PodMonitor
	probes   map[string]*monitoringv1.Probe
	scrapes  map[string]*monitoringv1alpha1.ScrapeConfig
}

// validateObject runs the operator's validation, which also loads the references of obj.
func (t *Translator) validateObject(obj runtime.Object, s *refStore) (generatorInput, error) {
	class, err := t.buildClass(obj)
	if err != nil {
		return generatorInput{}, err
	}
	in := generatorInput{server: t.newPrometheus(obj, class)}

	// The recorder has room for the one event of the one object.
	events := operator.NewFakeRecorder(1, in.server)
	sel, err := prometheus.NewResourceSelector(slog.New(slog.DiscardHandler), in.server, s.builder, nil, t.metrics, events)
	if err != nil {
		return in, fmt.Errorf("set up checks: %w", err)
	}

	ctx := context.Background()
	list := func(_ string, _ labels.Selector, add cache.AppendFunc) error {
		add(obj)
		return nil
	}

	switch v := obj.(type) {
	case *monitoringv1.PodMonitor:
		found, err := sel.SelectPodMonitors(ctx, list)
		in.pods = found.ValidResources()
		return in, selectionError(found, err)
	case *monitoringv1.ServiceMonitor:
		found, err := sel.SelectServiceMonitors(ctx, list)
		in.services = found.ValidResources()
		return in, selectionError(found, err)
	case *monitoringv1.Probe:
		found, err := sel.SelectProbes(ctx, list)
		in.probes = found.ValidResources()
		return in, selectionError(found, err)
	case *monitoringv1alpha1.ScrapeConfig:
		if err := t.checkFiles(v); err != nil {
			return in, err
		}
		found, err := sel.SelectScrapeConfigs(ctx, list)
		in.scrapes = found.ValidResources()
		return in, selectionError(found, err)
	}
	panic(fmt.Sprintf("BUG: %T is not a kind that can be translated", obj))
}

// newPrometheus returns the Prometheus resource to generate a configuration for. It is in the
// object's namespace, and its settings are the defaults for all objects.
func (t *Translator) newPrometheus(obj runtime.Object, class monitoringv1.ScrapeClass) *monitoringv1.Prometheus {
	role := monitoringv1.EndpointsRole
	if t.conf.Role == "endpointslice" {
		role = monitoringv1.EndpointSliceRole
	}

	p := &monitoringv1.Prometheus{}
	p.Namespace = namespaceOf(obj)
	p.Name = "divvy"
	p.Spec.ServiceDiscoveryRole = &role
	p.Spec.ScrapeInterval = toOperatorDuration(t.conf.Interval)
	p.Spec.ScrapeTimeout = toOperatorDuration(t.conf.Timeout)
	p.Spec.ArbitraryFSAccessThroughSMs.Deny = !t.conf.FileAccess
	p.Spec.ScrapeClasses = []monitoringv1.ScrapeClass{class}
	return p
}
