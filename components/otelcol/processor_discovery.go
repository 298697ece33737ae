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

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// processorDiscovery returns the component type otelcol.processor.discovery.
func processorDiscovery() kinds.Kind {
	return kinds.Of[discoveryArguments, consumerExports]("otelcol.processor.discovery", newDiscoveryProcessor).
		As(accounting.RoleProcessor, kinds.RunsOffline).Shows(live.OpenTelemetry)
}

// discoveryArguments are the arguments of otelcol.processor.discovery.
type discoveryArguments struct {
	Targets      []args.Target `alloy:"targets,attr"`
	Operation    string        `alloy:"operation_type,attr,optional"`
	Associations []string      `alloy:"pod_associations,attr,optional"`
	Output       *output       `alloy:"output,block"`
}

// associations are the valid values of pod_associations, which identify the host of a span.
var associations = []string{"ip", "net.host.ip", "k8s.pod.ip", "hostname", "connection"}

// SetToDefault sets the documented defaults.
func (a *discoveryArguments) SetToDefault() {
	*a = discoveryArguments{Operation: "upsert", Associations: slices.Clone(associations)}
}

// Validate reports all invalid arguments.
func (a *discoveryArguments) Validate() error {
	var errs []error
	if !slices.Contains([]string{"insert", "update", "upsert"}, a.Operation) {
		errs = append(errs, fmt.Errorf("operation_type %q is not one of insert, update and upsert", a.Operation))
	}
	for _, association := range a.Associations {
		if !slices.Contains(associations, association) {
			errs = append(errs, fmt.Errorf("pod_associations: %q is not one of %s",
				association, strings.Join(associations, ", ")))
		}
	}
	return errors.Join(errs...)
}

// A discoveryProcessor adds the labels of targets to the spans of their hosts.
type discoveryProcessor struct {
	gate   *otel.Gate
	outlet otel.Outlet
	hosts  atomic.Pointer[hostIndex]
}

// A hostIndex holds targets by their address without the port.
type hostIndex struct {
	discoveryArguments
	targets map[string]telemetry.Target
}

func newDiscoveryProcessor(env kinds.Env, a discoveryArguments) (kinds.Instance[discoveryArguments], error) {
	l := &discoveryProcessor{gate: otel.NewGate(env.ID), outlet: otel.Outlet{Live: env.Live, Flow: env.Flow}}
	l.gate.SetNeeds(l.outlet.FindNeeds)
	l.gate.SetDemand(l.outlet.FindDemand)
	exportInput(env, l.gate, otel.Filters)
	return l, l.Update(a)
}

// Update replaces the arguments.
func (p *discoveryProcessor) Update(a discoveryArguments) error {
	h := &hostIndex{a, map[string]telemetry.Target{}}
	for _, t := range args.Targets(a.Targets) {
		if host := (&url.URL{Host: t.Get("__address__")}).Hostname(); host != "" {
			h.targets[host] = t
		}
	}

	p.hosts.Store(h)
	p.outlet.Set(a.Output.buildTargets())
	return nil
}

// Run forwards traces until ctx is done.
func (p *discoveryProcessor) Run(ctx context.Context) error {
	p.gate.Open(otel.Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
		for _, r := range d.ResourceSpans().All() {
			p.hosts.Load().addLabels(r.Resource().Attributes(), extractIP(client.FromContext(ctx).Addr))
		}
		return p.outlet.Traces(ctx, d)
	}})

	<-ctx.Done()
	p.gate.Close()
	return nil
}

// addLabels adds the labels of the matching target to a resource.
func (h *hostIndex) addLabels(resource pcommon.Map, from netip.Addr) {
	h.targets[h.findHost(resource, from)].Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") {
			return
		}

		_, has := resource.Get(l.Name)
		needsExisting := h.Operation == "update"
		if h.Operation == "upsert" || has == needsExisting {
			resource.PutStr(l.Name, l.Value)
		}
	})
}

// findHost returns the host from the first association that yields one, or "".
func (h *hostIndex) findHost(resource pcommon.Map, from netip.Addr) string {
	for _, association := range h.Associations {
		if association == "connection" && from.IsValid() {
			return from.String()
		}
		if association == "hostname" {
			if v, ok := resource.Get("host.name"); ok && h.targets[v.Str()].Len() > 0 {
				return v.Str()
			}
		} else if v, ok := resource.Get(association); ok && v.Str() != "" {
			return v.Str()
		}
	}
	return ""
}
