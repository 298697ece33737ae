package otelcol

import (
	"context"
	"errors"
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

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/k8sattributes"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// processorK8sAttributes returns the component type otelcol.processor.k8sattributes. The upstream
// processor is not used because it needs newer modules than the other components and does not
// report missing metadata.
func processorK8sAttributes() kinds.Kind {
	return kinds.Of[podArguments, consumerExports]("otelcol.processor.k8sattributes", newPodAttributes).
		As(accounting.RoleProcessor, kinds.OnlyReads, kinds.Defers).Shows(live.OpenTelemetry)
}

// podAttributes adds the Kubernetes metadata of the source pod to each resource.
type podAttributes struct {
	env     kinds.Env
	gate    *otel.Gate
	outlet  otel.Outlet
	desired *cell.Cell[podArguments]

	table  atomic.Pointer[k8sattributes.Table]  // nil in passthrough mode
	finder atomic.Pointer[k8sattributes.Finder] // for the latest arguments
	failed kinds.Condition                      // why the finder is not running
	demand *podDemand                           // nil: pods are watched from the start
}

func newPodAttributes(env kinds.Env, a podArguments) (kinds.Instance[podArguments], error) {
	p := &podAttributes{
		env:     env,
		gate:    otel.NewGate(env.ID),
		outlet:  otel.Outlet{Live: env.Live, Flow: env.Flow},
		desired: cell.New(a),
		demand:  newPodDemand(),
	}
	p.outlet.Set(a.Output.buildTargets())
	p.gate.SetNeeds(p.outlet.FindNeeds)
	p.gate.SetDemand(p.outlet.FindDemand)
	exportInput(env, p.gate, otel.Filters)
	return p, nil
}

// Update applies new arguments. The previous pod table stays in use until the pods have been listed
// again.
func (p *podAttributes) Update(a podArguments) error {
	p.outlet.Set(a.Output.buildTargets())
	last, _ := p.desired.Get()
	if !a.equalsIgnoringOutput(last) {
		p.desired.Set(a)
	}
	return nil
}

// Run forwards data until ctx is done.
func (p *podAttributes) Run(ctx context.Context) error {
	defer p.gate.Close()
	input := otel.Input{Metrics: p.consumeMetrics, Logs: p.consumeLogs, Traces: p.consumeTraces}
	if p.demand != nil {
		defer p.demand.release()
		p.gate.Open(input)
		p.demand.awaitData(ctx)
	}

	for ctx.Err() == nil {
		a, changed := p.desired.Get()
		runCtx, cancel := context.WithCancel(ctx)
		wg := supervise.NewGroup(ctx)
		if a.Passthrough {
			p.table.Store(nil)
			p.finder.Store(nil)
		} else {
			f := &k8sattributes.Finder{Table: k8sattributes.NewTable(a.buildTableConfig())}
			p.finder.Store(f)
			wg.Go(func() { p.watchPods(runCtx, f, a) })
			p.waitForSync(runCtx, f, a)
			p.table.Store(f.Table)
		}

		p.demand.release()
		p.gate.Open(input)
		select {
		case <-changed:
		case <-ctx.Done():
		}

		cancel()
		wg.Wait()
	}
	return nil
}

// watchPods keeps a table up to date until ctx is done.
func (p *podAttributes) watchPods(ctx context.Context, f *k8sattributes.Finder, a podArguments) {
	pods, err := a.buildPodQuery()
	if err == nil {
		p.failed.Set(kinds.Healthy, "")
		err = f.Run(ctx, pods, p.env.Log)
	}
	if err != nil && p.failed.Fail(err) {
		p.env.Log.Error("cannot watch pods; data is forwarded without pod attributes", "err", err)
	}
}

// pollInterval is how often a wait for pods checks the table. It is short, because requests wait too.
const pollInterval = 50 * time.Millisecond

// relistTimeout is the longest time for which a reload keeps using the previous pod table.
const relistTimeout = 10 * time.Second

// waitForSync waits until all pods are listed or a timeout expires. It waits only if
// the previous table can be used in the meantime, wait_for_metadata is set, or data has started the watch.
func (p *podAttributes) waitForSync(ctx context.Context, f *k8sattributes.Finder, a podArguments) {
	var wait time.Duration
	switch {
	case p.table.Load() != nil:
		wait = relistTimeout
	case a.Wait:
		wait = a.WaitTimeout
	case p.demand != nil:
		wait = demandTimeout
	default:
		return
	}

	timeout := time.NewTimer(wait)
	defer timeout.Stop()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-timeout.C:
			p.env.Log.Warn("the pod list is incomplete; data from unknown pods is forwarded without pod attributes",
				"waited", wait)
			return
		case <-poll.C:
			if complete, _ := f.State(); complete {
				return
			}
		}
	}
}

// errUnknownSender makes a sender retry, because its data would otherwise lose its namespace.
var errUnknownSender = errors.New("find the sender's namespace: the list of pods is not available")

// awaitSender returns when the data of a request can be annotated. With enforce_namespace, that includes a
// short wait for the address of a new pod.
func (p *podAttributes) awaitSender(ctx context.Context) error {
	p.demand.awaitPods(ctx)
	if a, _ := p.desired.Get(); !a.Isolation.Enabled {
		return nil
	}

	t, f := p.table.Load(), p.finder.Load()
	if t == nil || f == nil {
		return errUnknownSender
	}

	sender := extractIP(client.FromContext(ctx).Addr)
	for {
		isKnown, deadline := t.CheckSender(sender, time.Now())
		if isKnown {
			return nil
		}
		if time.Now().After(deadline) {
			break
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}

	if complete, err := f.State(); !complete || err != nil {
		return errUnknownSender
	}
	return nil
}

// annotateResource adds the metadata of its pod to a resource, or only the sender's address in
// passthrough mode.
func (p *podAttributes) annotateResource(ctx context.Context, resource pcommon.Resource) {
	sender := extractIP(client.FromContext(ctx).Addr)
	if t := p.table.Load(); t != nil {
		t.Annotate(resource.Attributes(), sender)
	} else if sender.IsValid() {
		k8sattributes.NoteSender(resource.Attributes(), sender)
	}
}

// extractIP returns the IP address of a, or the zero Addr if it has none.
func extractIP(a net.Addr) netip.Addr {
	if a == nil {
		return netip.Addr{}
	}
	if parsed, err := netip.ParseAddrPort(a.String()); err == nil {
		return parsed.Addr().Unmap().WithZone("")
	}
	parsed, _ := netip.ParseAddr(a.String())
	return parsed.Unmap().WithZone("")
}

func (p *podAttributes) consumeMetrics(ctx context.Context, d pmetric.Metrics) error {
	if err := p.awaitSender(ctx); err != nil {
		return err
	}

	for _, r := range d.ResourceMetrics().All() {
		p.annotateResource(ctx, r.Resource())
	}
	return p.outlet.Metrics(ctx, d)
}

func (p *podAttributes) consumeLogs(ctx context.Context, d plog.Logs) error {
	if err := p.awaitSender(ctx); err != nil {
		return err
	}

	for _, r := range d.ResourceLogs().All() {
		p.annotateResource(ctx, r.Resource())
	}
	return p.outlet.Logs(ctx, d)
}

func (p *podAttributes) consumeTraces(ctx context.Context, d ptrace.Traces) error {
	if err := p.awaitSender(ctx); err != nil {
		return err
	}

	for _, r := range d.ResourceSpans().All() {
		p.annotateResource(ctx, r.Resource())
	}
	return p.outlet.Traces(ctx, d)
}

// Health reports errors from the API server, such as a missing permission.
func (p *podAttributes) Health() kinds.Health {
	if p.demand.isIdle() {
		return kinds.Health{State: kinds.Healthy, Message: "pods are listed when the first data arrives"}
	}

	f := p.finder.Load()
	if f == nil {
		return kinds.Health{State: kinds.Healthy, Message: "adding sender addresses only"}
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

// podDebug is the debug information on the component's page.
type podDebug struct {
	Pods  int        `alloy:"pods,attr"`
	Rules []podUsage `alloy:"association,block,optional"`
}

// podUsage counts the hits and misses of an association rule.
type podUsage struct {
	By      string `alloy:"by,attr"`
	Found   int64  `alloy:"found,attr"`
	Missed  int64  `alloy:"not_found,attr"`
	Example string `alloy:"last_not_found,attr,optional"`
}

// DebugInfo shows the number of known pods and the results of each association rule.
func (p *podAttributes) DebugInfo() any {
	t := p.table.Load()
	if t == nil {
		return podDebug{}
	}

	pods, rules, unmatched := t.Usage()
	d := podDebug{Pods: pods}
	for _, u := range rules {
		d.Rules = append(d.Rules, podUsage{u.Rule, u.Found, u.Missed, u.Example})
	}
	if unmatched.Missed > 0 {
		d.Rules = append(d.Rules, podUsage{"nothing", 0, unmatched.Missed, unmatched.Example})
	}
	return d
}
