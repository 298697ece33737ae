package autoscale

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// RequestKind is the kind of the requests between Monitors. A request is the last signal of its
// sender, and the response is a report.
const RequestKind = "scale"

// maxAge is the age from which a result is not served.
const maxAge = 5 * time.Minute

// Config holds the settings and data sources of a Monitor. The functions must be safe for
// concurrent use.
type Config struct {
	Self   string        // this node's name in View
	Limit  int64         // bytes of heap at which this node rejects new series; 0: there is no limit
	Period time.Duration // between two plans of load balancing; 0: a minute
	View   *cell.Cell[owner.View]

	Heap    func() int64         // live bytes at the last garbage collection
	Collect func()               // collects garbage
	Costs   func() []status.Cost // of the targets that this node has scraped or rejected
	Listed  func() int           // number of targets that it has discovered
	Behind  func() time.Duration // see MeasureRemovalBacklog
	Settle  func() time.Duration // from a move until the new owners have scraped their targets

	Peers func() []string // names of the other live nodes
	Ask   func(ctx context.Context, node string, body []byte) ([]byte, error)
}

// A Monitor is this node's part in computing the signal, and a prometheus.Collector for it. It is
// safe for concurrent use.
type Monitor struct {
	cfg       Config
	needed    *prometheus.Desc
	baseBytes atomic.Int64 // the constant part of the fixed memory

	mu         sync.Mutex
	last       signal
	polledAt   time.Time // by a node with an earlier name
	mostSeries int       // see usage
}

// A report is a node's response to a poll.
type report struct {
	Usage usage  `json:"usage"`
	Last  signal `json:"last"` // before the poll
}

// New returns a Monitor. It sends no request before Run.
func New(cfg Config) *Monitor {
	cfg.Period = cmp.Or(cfg.Period, time.Minute)
	return &Monitor{
		cfg: cfg,
		needed: prometheus.NewDesc("divvy_balance_needed_nodes",
			"Nodes that the load needs, including rejected targets and a spare node. "+
				"Every node exports it, if all nodes have a memory limit.", nil, nil),
	}
}

// Result returns the current result, or the reason why there is none.
func (m *Monitor) Result() (Result, error) {
	s := m.loadSignal()
	switch {
	case m.cfg.Limit <= 0:
		return Result{}, errors.New(describeMissingLimit(m.cfg.Self))
	case s.At.IsZero():
		return Result{}, errors.New("the load has not been measured yet; try again in a minute")
	case time.Since(s.At) >= maxAge:
		return Result{}, fmt.Errorf("the last result is %s old; divvy fleet status shows the problems of the cluster",
			time.Since(s.At).Round(time.Second))
	case s.Unknown != "":
		return Result{}, errors.New(s.Unknown)
	}
	return s.Result, nil
}

func describeMissingLimit(node string) string {
	return node + " has no memory limit; set one for its container, or set GOMEMLIMIT"
}

func (m *Monitor) loadSignal() signal {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.last
}

// storeSignal keeps s unless this node has a later signal.
func (m *Monitor) storeSignal(s signal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !s.At.Before(m.last.At) {
		m.last = s
	}
}

// Answer handles a poll. See member.Answer.
func (m *Monitor) Answer(_ context.Context, from string, body []byte) ([]byte, error) {
	var s signal
	if err := json.Unmarshal(body, &s); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}

	r := report{Usage: m.measureUsage(), Last: m.loadSignal()}
	m.storeSignal(s)
	if from < m.cfg.Self {
		m.mu.Lock()
		m.polledAt = time.Now()
		m.mu.Unlock()
	}
	return json.Marshal(r)
}

// Describe implements prometheus.Collector.
func (m *Monitor) Describe(ch chan<- *prometheus.Desc) { ch <- m.needed }

// Collect implements prometheus.Collector.
func (m *Monitor) Collect(ch chan<- prometheus.Metric) {
	if r, err := m.Result(); err == nil {
		ch <- prometheus.MustNewConstMetric(m.needed, prometheus.GaugeValue, float64(r.Needed))
	}
}
