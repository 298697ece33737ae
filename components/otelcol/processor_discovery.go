package otelcol

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// processorDiscovery is the kind otelcol.processor.discovery.
func processorDiscovery() kinds.Kind {
	return kinds.Of[discoveryArguments, consumerExports]("otelcol.processor.discovery", newLabeller).Shows(live.OpenTelemetry)
}

// discoveryArguments are the arguments of otelcol.processor.discovery.
type discoveryArguments struct {
	Targets      []args.Target `alloy:"targets,attr"`
	Operation    string        `alloy:"operation_type,attr,optional"`
	Associations []string      `alloy:"pod_associations,attr,optional"`
	Output       *output       `alloy:"output,block"`
}

// associations are the ways to find the host of a span.
var associations = []string{"ip", "net.host.ip", "k8s.pod.ip", "hostname", "connection"}

// SetToDefault sets the documented defaults.
func (a *discoveryArguments) SetToDefault() {
	*a = discoveryArguments{Operation: "upsert", Associations: slices.Clone(associations)}
}

// Validate reports all mistakes.
func (a *discoveryArguments) Validate() error {
	var errs []error
	if !slices.Contains([]string{"insert", "update", "upsert"}, a.Operation) {
		errs = append(errs, fmt.Errorf("operation_type %q is none of insert, update and upsert", a.Operation))
	}
	for _, way := range a.Associations {
		if !slices.Contains(associations, way) {
			errs = append(errs, fmt.Errorf("pod_associations: %q is none of %s", way, strings.Join(associations, ", ")))
		}
	}
	return errors.Join(errs...)
}

// A labeller adds the labels of targets to the spans of their hosts.
type labeller struct {
	door   *otel.Gate
	outlet otel.Outlet
	hosts  atomic.Pointer[hosts]
}

// hosts are targets by their address without the port.
type hosts struct {
	discoveryArguments
	targets map[string]telemetry.Target
}

func newLabeller(env kinds.Env, a discoveryArguments) (kinds.Instance[discoveryArguments], error) {
	l := &labeller{door: otel.NewGate(env.ID), outlet: otel.Outlet{Live: env.Live, Flow: env.Flow}}
	exportInput(env, l.door, otel.Filters)
	return l, l.Update(a)
}

// Update replaces the arguments.
func (l *labeller) Update(a discoveryArguments) error {
	h := &hosts{a, map[string]telemetry.Target{}}
	for _, t := range args.Targets(a.Targets) {
		if host := (&url.URL{Host: t.Get("__address__")}).Hostname(); host != "" {
			h.targets[host] = t
		}
	}
	l.hosts.Store(h)
	l.outlet.Set(a.Output.targets())
	return nil
}

// Run passes traces on until ctx is done.
func (l *labeller) Run(ctx context.Context) error {
	l.door.Open(otel.Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
		for _, r := range d.ResourceSpans().All() {
			l.hosts.Load().label(r.Resource().Attributes(), address(client.FromContext(ctx).Addr))
		}
		return l.outlet.Traces(ctx, d)
	}})
	<-ctx.Done()
	l.door.Close()
	return nil
}

// label adds the labels of its target to a resource.
func (h *hosts) label(resource pcommon.Map, from netip.Addr) {
	h.targets[h.hostOf(resource, from)].Range(func(l labels.Label) {
		_, has := resource.Get(l.Name)
		if !strings.HasPrefix(l.Name, "__") && (h.Operation == "upsert" || has == (h.Operation == "update")) {
			resource.PutStr(l.Name, l.Value)
		}
	})
}

// hostOf returns the host by the first association that names one, or "".
func (h *hosts) hostOf(resource pcommon.Map, from netip.Addr) string {
	for _, way := range h.Associations {
		if way == "connection" && from.IsValid() {
			return from.String()
		}
		if way == "hostname" {
			if v, ok := resource.Get("host.name"); ok && h.targets[v.Str()].Len() > 0 {
				return v.Str()
			}
		} else if v, ok := resource.Get(way); ok && v.Str() != "" {
			return v.Str()
		}
	}
	return ""
}
