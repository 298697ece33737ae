package standaside

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A Mode is the value of --cluster.stand-aside. Nodes respond to their peers in every mode.
type Mode string

// Modes.
const (
	Off    Mode = "off"    // the node does not check for faults
	Advise Mode = "advise" // the node reports a fault and keeps its work
	On     Mode = "on"
)

// RequestKind is the kind of the requests in member.Node.Ask.
const RequestKind = "aside"

// A Node is the membership of this process: a *member.Node.
type Node interface {
	Self() roster.Entry
	PeerNames() []string
	Watched() []string
	Contact() roster.Contact
	Ask(ctx context.Context, node, kind string, request []byte) ([]byte, error)
	StepAside(roster.Fault) error
	Return()
}

// Config connects a Monitor to its node. Its functions are called concurrently.
type Config struct {
	Mode      Mode
	Node      Node
	Discovery func() Report                             // with Config, Lists and Failing
	Targets   iter.Seq2[Target, Result]                 // as in State
	Connect   func(ctx context.Context, t Target) error // fails for a target that the node does not list
	Log       *slog.Logger
	Registry  prometheus.Registerer
}

// A Monitor runs the Detector of a node and responds to the requests of its peers.
type Monitor struct {
	cfg    Config
	status *cell.Cell[status]
	steps  prometheus.Counter
}

// New returns a Monitor and registers its metrics.
func New(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg, status: cell.New(status{})}
	m.registerMetrics()
	return m
}

// Run checks the node until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	var d Detector
	for m.cfg.Mode != Off && backoff.Sleep(ctx, Period) {
		state := State{
			Contact:   m.cfg.Node.Contact(),
			Targets:   m.cfg.Targets,
			Peers:     m.cfg.Node.PeerNames(),
			Connected: m.cfg.Node.Watched(),
		}

		c := d.Plan(time.Now(), state)
		if !c.IsEmpty() {
			own, peers := m.runCheck(ctx, c)
			if ctx.Err() != nil {
				return
			}
			d.Record(time.Now(), c, own, peers)
		}

		m.applyDecision(&d)
	}
}

// runCheck returns the reports of this node and of the peers that respond.
func (m *Monitor) runCheck(ctx context.Context, c Check) (own Report, peers map[string]Report) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	peers = map[string]Report{}

	for i, name := range c.Peers {
		var req Request
		if i < c.Probers {
			req.Probe = c.Probe
		}

		wg.Go(func() {
			r, err := m.requestReport(ctx, name, req)
			if err != nil {
				m.cfg.Log.Debug("cannot compare this node with a peer", "peer", name, "err", err)
				return
			}

			mu.Lock()
			defer mu.Unlock()
			peers[name] = r
		})
	}

	own = m.buildReport(ctx, c.Probe)
	wg.Wait()
	return own, peers
}

func (m *Monitor) requestReport(ctx context.Context, peer string, req Request) (r Report, err error) {
	// The response must arrive even if the peer's probes time out.
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout+time.Second)
	defer cancel()

	body, err := json.Marshal(req)
	if err != nil {
		return r, err
	}

	body, err = m.cfg.Node.Ask(ctx, peer, RequestKind, body)
	if err != nil {
		return r, err
	}

	err = json.Unmarshal(body, &r)
	return r, err
}

// Answer responds to the Request of a peer; see member.Node.Answer.
func (m *Monitor) Answer(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var req Request
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}
	if len(req.Probe) > probesPerRound {
		return nil, fmt.Errorf("request has %d targets; the limit is %d", len(req.Probe), probesPerRound)
	}

	return json.Marshal(m.buildReport(ctx, req.Probe))
}

func (m *Monitor) buildReport(ctx context.Context, probe []Target) Report {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()

	errs := make([]error, len(probe))
	var wg sync.WaitGroup
	for i, t := range probe {
		wg.Go(func() { errs[i] = m.cfg.Connect(ctx, t) })
	}
	wg.Wait()

	r := m.cfg.Discovery()
	r.WasInterrupted = m.cfg.Node.Contact().WasInterrupted
	for _, err := range errs {
		if err == nil {
			r.Connected++
		} else {
			r.ProbeErr = err.Error()
		}
	}
	return r
}

// applyDecision steps aside or returns, and publishes the result.
func (m *Monitor) applyDecision(d *Detector) {
	s := status{Finding: d.Finding()}
	isAside := m.cfg.Node.Self().Aside != roster.NoFault
	switch d.Decide(time.Now(), isAside) {
	case StepAside:
		s.refusal = errAdviseOnly
		if m.cfg.Mode == On {
			s.refusal = m.cfg.Node.StepAside(s.Fault)
		}
		if s.refusal == nil {
			m.steps.Inc()
		}
	case Return:
		m.cfg.Node.Return()
	}

	e := m.cfg.Node.Self()
	s.cause = e.Aside
	s.asideAt = e.AsideAt()
	s.returnAt = d.returnAt

	s.logChange(m.cfg.Log, m.status.Load())
	m.status.Set(s)
}
