// Package resourcedetection is otelcol.processor.resourcedetection: it detects once where divvy runs, and adds
// the result to the resources of all data. The collector's processor links the whole clients of EC2
// and Compute Engine, over 40 MB; this one uses the metadata services, and two operations of the
// EC2 API.
//
// A detector adds no attributes on other platforms. If it fails on its own platform, the processor
// does not start, because data without the attributes would form different series.
package resourcedetection

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"regexp"
	"slices"
	"sync"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/processor/processorhelper"
	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A Machine holds the sources that detectors read, beside the operating system.
type Machine struct {
	Getenv func(name string) string
	Root   string // prefix of the paths of files; empty: none

	// Metadata is the URL of the instance metadata service. Three clouds have other addresses.
	Metadata                                           string
	AlibabaMetadata, ScalewayMetadata, TencentMetadata string

	Kubernetes        func(auth string) (*rest.Config, error)
	KubeconfigContext func(name string) (*rest.Config, error) // replaces Kubernetes if a context is set
}

func (m Machine) readFile(path string) ([]byte, error) { return os.ReadFile(m.Root + path) }

// NewFactory returns the factory of one processor.
func NewFactory(m Machine) processor.Factory {
	p := &detection{Machine: m}

	createMetrics := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Metrics,
	) (processor.Metrics, error) {
		process := func(_ context.Context, d pmetric.Metrics) (pmetric.Metrics, error) {
			addAttributes(d.ResourceMetrics().All(), p)
			return d, nil
		}
		return processorhelper.NewMetrics(ctx, set, cfg, next, process, p.detectOnStart(set, cfg))
	}

	createLogs := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Logs,
	) (processor.Logs, error) {
		process := func(_ context.Context, d plog.Logs) (plog.Logs, error) {
			addAttributes(d.ResourceLogs().All(), p)
			return d, nil
		}
		return processorhelper.NewLogs(ctx, set, cfg, next, process, p.detectOnStart(set, cfg))
	}

	createTraces := func(
		ctx context.Context, set processor.Settings, cfg component.Config, next consumer.Traces,
	) (processor.Traces, error) {
		process := func(_ context.Context, d ptrace.Traces) (ptrace.Traces, error) {
			addAttributes(d.ResourceSpans().All(), p)
			return d, nil
		}
		return processorhelper.NewTraces(ctx, set, cfg, next, process, p.detectOnStart(set, cfg))
	}

	const level = component.StabilityLevelBeta
	return processor.NewFactory(component.MustNewType("resourcedetection"), newConfig,
		processor.WithMetrics(createMetrics, level),
		processor.WithLogs(createLogs, level),
		processor.WithTraces(createTraces, level),
	)
}

// A detection runs the detectors once for all signals, and keeps their attributes.
type detection struct {
	Machine
	cfg        *Config
	log        *zap.Logger
	once       sync.Once
	attributes pcommon.Map
}

// An attributeMap holds detected attributes: strings, numbers and lists. Empty strings are omitted
// from the result.
type attributeMap map[string]any

// errOtherPlatform means that divvy does not run on the platform of a detector.
var errOtherPlatform = errors.New("this is another platform")

// detectOnStart returns an option that runs the detectors when the processor of the first signal
// starts.
func (p *detection) detectOnStart(set processor.Settings, cfg component.Config) processorhelper.Option {
	p.cfg = cfg.(*Config)
	p.log = set.Logger
	return processorhelper.WithStart(func(ctx context.Context, _ component.Host) (err error) {
		p.once.Do(func() { p.attributes, err = p.runDetectors(ctx) })
		return err
	})
}

// runDetectors runs the detectors concurrently, so that a hanging one does not use up the timeout
// of the others.
func (p *detection) runDetectors(ctx context.Context) (pcommon.Map, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout)
	defer cancel()

	all := p.cfg.listDetectors()
	names := p.cfg.Detectors
	results := make([]attributeMap, len(names))
	errs := make([]error, len(names))

	var wg supervise.Parallel
	for i, name := range names {
		wg.Go(func() {
			switch f, err := all[name].find(p, ctx); {
			case err == nil:
				results[i] = f
			case errors.Is(err, errOtherPlatform) && !p.cfg.requiresMetadata(name):
				p.log.Info("a detector has found no attributes", zap.String("detector", name), zap.Error(err))
			default:
				errs[i] = fmt.Errorf("run the detector %s: %w", name, err)
			}
		})
	}
	wg.Wait()

	attributes := pcommon.NewMap()
	for i, f := range results {
		for _, key := range slices.Sorted(maps.Keys(f)) {
			if _, has := attributes.Get(key); !has && f[key] != "" && all[names[i]].isEnabled(key) {
				errs = append(errs, attributes.PutEmpty(key).FromRaw(f[key]))
			}
		}
	}
	return attributes, errors.Join(errs...)
}

// addAttributes adds the detected attributes to resources.
func addAttributes[R interface{ Resource() pcommon.Resource }](resources iter.Seq2[int, R], p *detection) {
	for _, r := range resources {
		to := r.Resource().Attributes()
		for key, v := range p.attributes.All() {
			if _, has := to.Get(key); !has || p.cfg.Override {
				v.CopyTo(to.PutEmpty(key))
			}
		}
	}
}

// appendValue adds a value to an attribute that is a list.
func (m attributeMap) appendValue(key, value string) {
	before, _ := m[key].([]any)
	m[key] = append(before, value)
}

func matchesAny(patterns []*regexp.Regexp, tag string) bool {
	return slices.ContainsFunc(patterns, func(r *regexp.Regexp) bool { return r.MatchString(tag) })
}
