package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/grafana/alloy/syntax"
)

// TracingArguments are the arguments of the tracing block, which configures traces of the collector
// itself. divvy produces none, so the block is validated and has no effect.
type TracingArguments struct {
	Fraction    float64         `alloy:"sampling_fraction,attr,optional"`
	WriteTo     []any           `alloy:"write_to,attr,optional"` // inputs of otelcol components
	Traceparent bool            `alloy:"send_traceparent,attr,optional"`
	Sampler     *tracingSampler `alloy:"sampler,block,optional"`

	isPresent bool // the configuration has the block
}

type tracingSampler struct {
	Jaeger *jaegerSampler `alloy:"jaeger_remote,block,optional"`
}

type jaegerSampler struct {
	URL           string        `alloy:"url,attr,optional"`
	MaxOperations int           `alloy:"max_operations,attr,optional"`
	Refresh       time.Duration `alloy:"refresh_interval,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *TracingArguments) SetToDefault() { *a = TracingArguments{Fraction: 0.1} }

// SetToDefault sets the documented defaults.
func (s *jaegerSampler) SetToDefault() {
	*s = jaegerSampler{URL: "http://127.0.0.1:5778/sampling", MaxOperations: 256, Refresh: time.Minute}
}

// Validate checks write_to. It is called only if the block is present.
func (a *TracingArguments) Validate() error {
	a.isPresent = true
	for _, to := range a.WriteTo {
		if _, ok := to.(syntax.Capsule); !ok {
			return fmt.Errorf("write_to must be a list of inputs of otelcol components, not %v", to)
		}
	}
	return nil
}

// Validate returns all errors in s, joined.
func (s *jaegerSampler) Validate() error {
	var errs []error
	if u, err := url.Parse(s.URL); err != nil || u.Host == "" {
		errs = append(errs, fmt.Errorf("url %q must begin with http:// or https://", s.URL))
	}
	if s.Refresh <= 0 {
		errs = append(errs, errors.New("refresh_interval must be greater than 0"))
	}
	return errors.Join(errs...)
}

// warnAboutTracing returns an apply function that warns that the block has no effect.
func warnAboutTracing(log *slog.Logger) func(TracingArguments) error {
	return func(a TracingArguments) error {
		if a.isPresent {
			log.Warn("divvy makes no traces of its own work: the tracing block is accepted, and nothing is sent")
		}
		return nil
	}
}
