package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

const (
	aggregateInterval = 10 * time.Second
	aggregateDelay    = 12 * time.Second
	aggregateShards   = 8
	aggregateStopTime = 12 * time.Second
	viewPoll          = 100 * time.Millisecond
)

// An aggregation runs a real sharding.Node in each process of a deliveryRun. It models only the code
// that carries out the plans, which is run.go of package aggregate.
type aggregation struct {
	*deliveryRun
	twin

	network     *rand.Rand
	requestLoss float64 // share of the requests, and of the responses
	processes   map[*Node]*aggregator
	files       map[string][]byte // by host
	handovers   map[string][]byte // by host, until a process uses it
	series      map[string]int    // the receiver's index of a shard's run
	runs        int
	failure     string // the first one
}

// An aggregator is the component in one process.
type aggregator struct {
	*aggregation
	host   *Node
	node   *sharding.Node
	inputs map[wire.Series]*sharding.Input

	changes    int // of the roster, when the node saw the View
	stopBy     time.Time
	hasStopped bool
	lastWrite  time.Time
	appended   []*sample // its outputs for the strict receiver
}

func (a *aggregation) failf(format string, args ...any) {
	if a.failure == "" {
		a.failure = fmt.Sprintf("at %s: ", a.Now()) + fmt.Sprintf(format, args...)
	}
}

// pollProcesses starts the component in new processes, and advances those that are due.
func (a *aggregation) pollProcesses() {
	for _, n := range a.nodes {
		if a.processes[n] == nil {
			a.processes[n] = a.startAggregator(n)
		}
		a.processes[n].advanceIfDue()
	}
	a.after(viewPoll, a.pollProcesses)
}

func (a *aggregation) startAggregator(n *Node) *aggregator {
	p := &aggregator{aggregation: a, host: n, inputs: map[wire.Series]*sharding.Input{}, changes: -1}
	p.node = sharding.New(sharding.Config{
		Self:           n.Name,
		Component:      fmt.Sprint("prometheus.aggregate.", a.World.cfg.Seed),
		Shards:         aggregateShards,
		FindDescriptor: func(id wire.GroupID) string { return a.descriptors[id] },
		NewRun: func() string {
			a.runs++
			return fmt.Sprintf("%09d", a.runs)
		},
	})
	p.node.SetTiming(aggregateInterval, aggregateDelay)

	var err error
	switch {
	case a.handovers[n.Host] != nil:
		err = p.node.Resume(n.clock(), a.handovers[n.Host])
	case a.files[n.Host] != nil:
		err = p.node.Restore(n.clock(), a.files[n.Host])
	}
	if err != nil {
		a.failf("restore: %v", err)
	}
	delete(a.handovers, n.Host)
	return p
}

// exists reports whether the component has not ended.
func (p *aggregator) exists() bool { return p.host.alive || (p.host.departed && !p.hasStopped) }

func (p *aggregator) isRunning() bool { return p.exists() && !p.host.paused }

// later runs f in the process after d, or when a pause ends.
func (p *aggregator) later(d time.Duration, f func()) {
	p.after(d, func() {
		switch {
		case !p.exists():
		case p.host.paused:
			p.later(tickEvery, f)
		default:
			f()
			p.advanceIfDue()
		}
	})
}

func (p *aggregator) advanceIfDue() {
	n := p.host
	if !p.isRunning() || (n.alive && n.lease.Lapsed(n.clock())) {
		return
	}

	if p.changes != n.roster.Changes() {
		p.changes = n.roster.Changes()
		p.node.SetView(p.viewOf(n.roster))
	}
	if n.departed && p.stopBy.IsZero() {
		p.stopBy = p.now.Add(aggregateStopTime)
		p.node.Stop()
	}

	for !p.node.Next().After(n.clock()) {
		p.carryOut(p.node.Advance(n.clock()))
		if n.departed && (p.node.IsDone() || p.now.After(p.stopBy)) {
			p.tracef("%s stops the component", n.Name)
			p.hasStopped = true
			parts := p.node.ListHandover()
			p.saveFile(p.node.ListSaved())
			p.handovers[n.Host] = encodeFile(n.clock().UnixMilli(), parts)
			return
		}
	}
}

func (p *aggregator) saveFile(parts []wire.Part) {
	p.files[p.host.Host] = encodeFile(p.host.clock().UnixMilli(), parts)
}

func (p *aggregator) carryOut(plan sharding.Plan) {
	if len(plan.Lacking) > 0 {
		p.failf("%s passes raw series because of %v", p.host.Name, plan.Lacking)
	}

	if len(plan.Released) > 0 {
		p.tracef("%s releases the shards %v", p.host.Name, plan.Released)
	}
	if plan.Counts != (shard.Counts{}) {
		p.tracef("%s counts %+v", p.host.Name, plan.Counts)
	}

	for _, out := range plan.Outputs {
		p.appendOutput(out)
	}
	if plan.Ticket != 0 {
		p.awaitOrder(plan.Ticket, p.now.Add(sharding.OrderTimeout))
	}
	for _, r := range plan.Requests {
		p.sendRequest(r)
	}
	if plan.MustSave {
		p.saveFile(p.node.ListStates())
	}
}

// appendOutput records the points, and queues one sample for the strict receiver that stands for
// all values of the shard's run.
func (p *aggregator) appendOutput(out sharding.Output) {
	p.lastWrite = p.now
	for _, point := range out.Points {
		p.recordPoint(point)
	}

	last := out.Points[len(out.Points)-1]
	p.tracef("%s writes shard %d of run %q for %d", p.host.Name, out.Shard, last.Run, last.T/1000-p.start.Unix())
	if last.Run == "" || isStale(last.V) {
		return
	}
	name := fmt.Sprint(out.Shard, last.Run)
	if _, ok := p.series[name]; !ok {
		p.series[name] = len(p.newest)
		p.newest = append(p.newest, time.Time{})
	}

	s := &sample{sampleID: sampleID{p.series[name], last.T * 1e6}, node: p.host, scraped: p.now}
	p.samples = append(p.samples, s)
	p.appended = append(p.appended, s)
	p.writers[p.host].appendRecord([]*sample{s})
}

// awaitOrder models telemetry.Delivered, as scraper.awaitDelivery does.
func (p *aggregator) awaitOrder(ticket int, deadline time.Time) {
	wr := p.writers[p.host]
	isOrdered := len(p.appended) == 0
	if !isOrdered && wr.transfer == nil {
		last := p.appended[len(p.appended)-1]
		isOrdered = !wr.disk.main.contains(last) || wr.barriers.IsOrdered(last.written, wr.disk.main.findHead(), p.host.clock())
	}

	if isOrdered || !p.now.Before(deadline) {
		p.node.ConfirmOrder(ticket)
		return
	}
	p.later(viewPoll, func() { p.awaitOrder(ticket, deadline) })
}

var errRequestLost = errors.New("the request or its response is lost")

// sendRequest may lose the request or its response, and may deliver it again much later.
func (p *aggregator) sendRequest(r *sharding.Request) {
	body := r.AppendBody(nil)
	if p.network.Float64() < p.requestLoss {
		p.after(time.Duration(p.network.Int64N(int64(20*time.Second))), func() { _, _ = p.deliverRequest(r.Node, body) })
	}

	p.after(p.drawDelay(), func() {
		response, err := []byte(nil), errRequestLost
		if p.network.Float64() >= p.requestLoss {
			response, err = p.deliverRequest(r.Node, body)
		}
		if p.network.Float64() < p.requestLoss {
			response, err = nil, errRequestLost
		}
		p.later(p.drawDelay(), func() { p.node.Complete(p.host.clock(), r, response, err) })
	})
}

func (p *aggregator) deliverRequest(node string, body []byte) ([]byte, error) {
	to := p.processes[p.Node(node)]
	if to == nil || !to.isRunning() || p.isPartitioned(p.host.Host, node) {
		return nil, errRequestLost
	}

	defer to.advanceIfDue()
	return to.node.Receive(to.host.clock(), p.host.Name, body)
}

func (p *aggregator) findInput(series wire.Series) *sharding.Input {
	if p.inputs[series] == nil {
		p.inputs[series] = &sharding.Input{Series: series}
	}
	return p.inputs[series]
}

func encodeFile(savedAt int64, parts []wire.Part) []byte {
	return slices.Concat(wire.EncodeFile(savedAt, parts)...)
}
