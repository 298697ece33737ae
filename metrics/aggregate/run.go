package aggregate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	// With sharding.OrderTimeout, a request must fit into the 12 s for which a new owner waits for a state. A
	// handover that takes longer than that wait may find a new run already started.
	requestTimeout = 5 * time.Second
	maxStopTime    = 12 * time.Second // for the handover at shutdown

	// leasePoll is small beside the shortest interval, so writes resume soon after a pause.
	leasePoll = 100 * time.Millisecond
)

// A runner carries out the plans of an Aggregator's node.
type runner struct {
	*Aggregator
	outputs outputWriter
	storage storage

	tasks          *supervise.Group
	viewChanged    <-chan struct{} // nil: the node has not seen the View
	lastAppend     time.Time       // of an output
	hasUncommitted bool            // outputs were appended since the last CommitSoon
}

// Run writes the outputs and exchanges samples with other nodes until ctx is done. Then it hands
// over or saves the state if the process stops, and ends the outputs otherwise. It may be called
// once.
func (a *Aggregator) Run(ctx context.Context) {
	r := &runner{
		Aggregator: a,
		outputs:    outputWriter{id: a.cfg.ID, next: a.next},
		storage:    newStorage(&a.cfg),
	}
	if a.cfg.IsTrial {
		r.runTrial(ctx)
		return
	}

	r.loadRules()
	r.loadState()
	isShutdown := r.serve(ctx)
	if isShutdown {
		r.saveHandover()
		r.saveRules()
		return
	}

	var plan sharding.Plan
	a.useNode(func(now time.Time) { plan = a.node.End(now) })
	r.writeOutputs(plan)

	// The raw series have the increases from now on. A later component would count them again
	// from these baselines.
	r.storage.remove()
}

// useNode calls f with mu held, and then sets the timer.
func (a *Aggregator) useNode(f func(now time.Time)) {
	a.mu.Lock()
	defer a.mu.Unlock()

	f(time.Now())
	a.armLocked()
}

// serve returns when ctx is done, the handover has ended if the process stops, and no task is left.
func (r *runner) serve(ctx context.Context) (isShutdown bool) {
	// The handover sends its requests after ctx is done.
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.tasks = supervise.NewGroup(ctx)
	defer r.tasks.Wait()
	defer cancel()

	r.tasks.Go(func() { r.storage.saveOnRequest(work, r.saveState) })
	for ctx.Err() == nil {
		r.advance(work)
		r.sleep(ctx)
	}
	if r.cfg.IsShuttingDown == nil || !r.cfg.IsShuttingDown() {
		return false
	}

	r.useNode(func(time.Time) { r.node.Stop() })

	// The handover gets only half of the drain timeout, because the last outputs must still be delivered.
	deadline, cancelDeadline := context.WithTimeout(work, min(r.cfg.Drain/2, maxStopTime))
	defer cancelDeadline()
	for {
		isDone := r.advance(work)
		if isDone || deadline.Err() != nil {
			return true
		}
		r.sleep(deadline)
	}
}

// sleep waits until the node is due, or ctx is done.
func (r *runner) sleep(ctx context.Context) {
	select {
	case <-r.timer.C:
	case <-r.viewChanged:
	case <-ctx.Done():
	}
}

// advance makes and carries out one plan. It reports whether the node has nothing left to send.
func (r *runner) advance(ctx context.Context) (isDone bool) {
	plan, isDone := r.makePlan()
	r.switchRawSeries()
	r.writeOutputs(plan)
	r.reports.logLacking(plan.Lacking)

	if plan.Ticket != 0 {
		// The outputs were appended above, so the wait covers the last points of the released shards.
		ordered := telemetry.WithLastAppend(ctx, r.lastAppend)
		r.tasks.Go(func() { r.confirmOrder(ordered, plan.Ticket) })
	}
	for _, request := range plan.Requests {
		r.tasks.Go(func() { r.sendRequest(ctx, request) })
	}
	if plan.MustSave {
		r.storage.requestSave()
	}
	return isDone
}

func (r *runner) makePlan() (plan sharding.Plan, isDone bool) {
	// The View is read after the lease, which is renewed only when the View is up to date.
	hasLapsed := r.cfg.Lease.Lapsed(time.Now())
	view, changed := r.cfg.View.Get()

	r.mu.Lock()
	defer r.mu.Unlock()

	if changed != r.viewChanged {
		r.viewChanged = changed
		r.node.SetView(view)
	}
	if hasLapsed {
		// Peers may have taken over the shards during the pause, so no write is made with this View.
		r.armedFor = r.node.Next()
		r.timer.Reset(leasePoll)
		return sharding.Plan{Lacking: r.node.Lacking()}, false
	}

	plan = r.node.Advance(time.Now())
	r.isAsking = r.isAsking && !r.node.HasAskedAll()
	r.updatePolicyLocked()

	r.armedFor = time.Time{} // the timer may have fired
	r.armLocked()
	return plan, r.node.IsDone()
}

func (r *runner) writeOutputs(plan sharding.Plan) {
	// Each side of a split has its own counters, but the same gauges.
	now := time.Now()
	cutOff := r.cfg.View.Load().CutOff()
	skipsGauges := cutOff.IsMinority && cutOff.Overlaps(now, now)

	for _, out := range plan.Outputs {
		if skipsGauges {
			out.Points = r.outputs.removeGauges(out)
		}

		appended, err := r.outputs.appendOutput(out)
		r.reports.countOutput(out.Points, appended, err)
		r.lastAppend = time.Now()
		r.hasUncommitted = true
	}
	for _, index := range plan.Released {
		r.outputs.releaseShard(index)
	}

	// A crash between the commit and the checkpoint miscounts an interval, so both start together.
	if r.hasUncommitted && plan.MustSave {
		r.next.CommitSoon()
		r.hasUncommitted = false
	}
	r.reports.reportCounts(plan.Counts)
}

// confirmOrder waits until the points of the new owners cannot overtake those of this node.
func (r *runner) confirmOrder(ctx context.Context, ticket int) {
	ctx, cancel := context.WithTimeout(ctx, sharding.OrderTimeout)
	defer cancel()

	if err := r.next.Delivered(ctx); err != nil {
		// Without a confirmation, only the full timeout ensures that a barrier separates the two owners.
		<-ctx.Done()
	}
	r.useNode(func(time.Time) { r.node.ConfirmOrder(ticket) })
}

var errNoCluster = errors.New("this node cannot send requests")

var requestBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (r *runner) sendRequest(ctx context.Context, request *sharding.Request) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	buf := requestBuffers.Get().(*[]byte)
	defer requestBuffers.Put(buf)
	body := request.AppendBody((*buf)[:0])
	*buf = body

	var response []byte
	err := errNoCluster
	if r.cfg.Ask != nil {
		response, err = r.cfg.Ask(ctx, request.Node, body)
	}

	r.reports.countRequest(request.Node, len(body), err)
	r.useNode(func(now time.Time) { r.node.Complete(now, request, response, err) })
}

// Answer handles a request that the component on another node has passed to Config.Ask. It retains
// the request.
func (a *Aggregator) Answer(from string, request []byte) (response []byte, err error) {
	// The budget measures the heap, so this also limits the queues.
	reservation := a.cfg.Memory.ReserveForRequest()
	defer reservation.Release()
	if err := reservation.Grow(len(request)); err != nil {
		return nil, err
	}

	a.useNode(func(now time.Time) { response, err = a.node.Receive(now, from, request) })
	return response, err
}

// runTrial writes the last value of each output when ctx is done.
func (r *runner) runTrial(ctx context.Context) {
	<-ctx.Done()

	var end time.Time
	var plan sharding.Plan
	r.useNode(func(time.Time) {
		end = time.UnixMilli(max(r.trialEnd, trialStart)).Add(r.settings.Interval)
		r.node.SetView(r.cfg.View.Load())
		r.node.Advance(time.UnixMilli(trialStart))
		plan = r.node.End(end)
	})

	for i := range plan.Outputs {
		out := &plan.Outputs[i]
		out.Points = slices.DeleteFunc(out.Points, func(p shard.Point) bool { return p.T != end.UnixMilli() })
	}
	r.writeOutputs(plan)
}
