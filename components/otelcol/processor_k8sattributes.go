package otelcol

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/kube/attributes"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// processorK8sAttributes is the kind otelcol.processor.k8sattributes. The library's own
// processor needs newer modules than others here, and does not say what it misses.
func processorK8sAttributes() kinds.Kind {
	return kinds.Of[podArguments, consumerExports]("otelcol.processor.k8sattributes", newPodAttributes).Shows(live.OpenTelemetry)
}

// podAttributes adds what Kubernetes knows of the pods that data come from.
type podAttributes struct {
	env    kinds.Env
	door   *otel.Gate
	outlet otel.Outlet
	wanted *cell.Cell[podArguments]

	table  atomic.Pointer[attributes.Table]  // nil: data pass as they are
	finder atomic.Pointer[attributes.Finder] // of the newest arguments
	failed kinds.Condition                   // why there is no finder
}

func newPodAttributes(env kinds.Env, a podArguments) (kinds.Instance[podArguments], error) {
	p := &podAttributes{env: env, door: otel.NewGate(env.ID), outlet: otel.Outlet{Live: env.Live, Flow: env.Flow}, wanted: cell.New(a)}
	p.outlet.Set(a.Output.targets())
	exportInput(env, p.door, otel.Filters)
	return p, nil
}

// Update replaces the arguments. What is known by the last ones is used until the cluster
// has been listed again.
func (p *podAttributes) Update(a podArguments) error {
	p.outlet.Set(a.Output.targets())
	last, _ := p.wanted.Get()
	if !a.same(last) {
		p.wanted.Set(a)
	}
	return nil
}

// Run passes data on until ctx is done.
func (p *podAttributes) Run(ctx context.Context) error {
	defer p.door.Close()
	for ctx.Err() == nil {
		a, changed := p.wanted.Get()
		life, end := context.WithCancel(ctx)
		wg := supervise.NewGroup(ctx)
		if a.Passthrough {
			p.table.Store(nil)
			p.finder.Store(nil)
		} else {
			f := &attributes.Finder{Table: attributes.NewTable(a.attributes())}
			p.finder.Store(f)
			wg.Go(func() { p.follow(life, f, a) })
			p.await(life, f, a)
			p.table.Store(f.Table)
		}
		p.door.Open(otel.Input{Metrics: p.metrics, Logs: p.logs, Traces: p.traces})
		select {
		case <-changed:
		case <-ctx.Done():
		}
		end()
		wg.Wait()
	}
	return nil
}

// follow keeps a table up to date until ctx is done.
func (p *podAttributes) follow(ctx context.Context, f *attributes.Finder, a podArguments) {
	pods, err := a.pods()
	if err == nil {
		p.failed.Set(kinds.Healthy, "")
		err = f.Run(ctx, pods, p.env.Log)
	}
	if err != nil && p.failed.Fail(err) {
		p.env.Log.Error("cannot ask for pods; data pass without their attributes", "err", err)
	}
}

// firstList is how long a reload keeps what the last arguments have found.
const firstList = 10 * time.Second

// await waits until all pods are known, if somebody wants that, or if data can be treated by
// the last arguments meanwhile.
func (p *podAttributes) await(ctx context.Context, f *attributes.Finder, a podArguments) {
	wait := firstList
	if p.table.Load() == nil {
		if !a.Wait {
			return
		}
		wait = a.WaitTimeout
	}
	late := time.NewTimer(wait)
	defer late.Stop()
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-late.C:
			p.env.Log.Warn("not all pods are known; data of others pass without their attributes", "waited", wait)
			return
		case <-look.C:
			if complete, _ := f.State(); complete {
				return
			}
		}
	}
}

// annotate adds to a resource what is known of its pod.
func (p *podAttributes) annotate(ctx context.Context, resource pcommon.Resource) {
	sender := address(client.FromContext(ctx).Addr)
	if t := p.table.Load(); t != nil {
		t.Annotate(resource.Attributes(), sender)
	} else if sender.IsValid() {
		attributes.NoteSender(resource.Attributes(), sender)
	}
}

// address returns the IP address of a; none if it has none.
func address(a net.Addr) netip.Addr {
	if a == nil {
		return netip.Addr{}
	}
	if known, err := netip.ParseAddrPort(a.String()); err == nil {
		return known.Addr().Unmap().WithZone("")
	}
	known, _ := netip.ParseAddr(a.String())
	return known.Unmap().WithZone("")
}

func (p *podAttributes) metrics(ctx context.Context, d pmetric.Metrics) error {
	for _, r := range d.ResourceMetrics().All() {
		p.annotate(ctx, r.Resource())
	}
	return p.outlet.Metrics(ctx, d)
}

func (p *podAttributes) logs(ctx context.Context, d plog.Logs) error {
	for _, r := range d.ResourceLogs().All() {
		p.annotate(ctx, r.Resource())
	}
	return p.outlet.Logs(ctx, d)
}

func (p *podAttributes) traces(ctx context.Context, d ptrace.Traces) error {
	for _, r := range d.ResourceSpans().All() {
		p.annotate(ctx, r.Resource())
	}
	return p.outlet.Traces(ctx, d)
}

// Health names what the API server refuses, such as a right that is missing.
func (p *podAttributes) Health() kinds.Health {
	f := p.finder.Load()
	if f == nil {
		return kinds.Health{State: kinds.Healthy, Message: "noting addresses only"}
	}
	if h := p.failed.Health(); h.State == kinds.Unhealthy {
		return h
	}
	complete, err := f.State()
	pods, _, _ := f.Table.Usage()
	switch {
	case err != nil:
		return kinds.Health{State: kinds.Unhealthy, Message: err.Error()}
	case !complete:
		return kinds.Health{State: kinds.Healthy, Message: "listing pods"}
	}
	return kinds.Health{State: kinds.Healthy, Message: fmt.Sprintf("%d pods known", pods)}
}

// podDebug is what the page shows.
type podDebug struct {
	Pods  int        `alloy:"pods,attr"`
	Rules []podUsage `alloy:"association,block,optional"`
}

// podUsage says how well a rule works.
type podUsage struct {
	By      string `alloy:"by,attr"`
	Found   int64  `alloy:"found,attr"`
	Missed  int64  `alloy:"not_found,attr"`
	Example string `alloy:"last_not_found,attr,optional"`
}

// DebugInfo tells how many pods are known, and what became of resources by each rule.
func (p *podAttributes) DebugInfo() any {
	t := p.table.Load()
	if t == nil {
		return podDebug{}
	}
	pods, rules, none := t.Usage()
	d := podDebug{Pods: pods}
	for _, u := range rules {
		d.Rules = append(d.Rules, podUsage{u.Rule, u.Found, u.Missed, u.Example})
	}
	if none.Missed > 0 {
		d.Rules = append(d.Rules, podUsage{"nothing", 0, none.Missed, none.Example})
	}
	return d
}
