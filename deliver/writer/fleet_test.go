package writer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	unreachable   = deliver.Answer{Outcome: deliver.Failed, Unheard: true, Text: "connection refused"}
	unavailable   = deliver.Answer{Outcome: deliver.Failed, Text: "503"}
	internalError = deliver.Answer{Outcome: deliver.Failed, Broken: true, Text: "500"}
)

// A fleet is a set of nodes that write to one strict receiver. It lives in a synctest bubble. A
// record has one sample, as the text "tenant/series number", and the numbers of a series count from
// 0.
type fleet struct {
	t            *testing.T
	view         *cell.Cell[owner.View]
	padding      int // bytes in each record
	maxBackoff   time.Duration
	orderTimeout time.Duration // 0: the default
	hangs        atomic.Bool   // requests time out, even if the receiver recovers meanwhile
	slowness     atomic.Int64  // nanoseconds that are added to each request
	peerLists    atomic.Int64  // calls of Cluster.Peers; each plan makes one
	afterCall    func()        // may be nil
	isOld        bool          // requests lose the fields that 0.6.0 lacks
	starved      []string      // see order.Local.Starved

	// trouble returns a further delay and the response of a request with data. It may be nil.
	trouble func(node string) (time.Duration, deliver.Answer)

	mu       sync.Mutex
	nodes    map[string]*node
	fault    func(node, url, tenant string) deliver.Answer // nil: none
	written  map[string]int                                // samples by series
	stored   map[string][]int
	rejected int
	requests int
	messages int
}

// A node is a running Set with one endpoint.
type node struct {
	*Set[testConfig, *testSignal]
	name    string
	disk    *vfs.Mem
	ledger  *accounting.Ledger
	stop    func()
	leaving chan struct{}
	dead    bool // its requests and messages are lost; guarded by fleet.mu
}

type testConfig struct {
	url      string
	maxBytes int64
}

func runFleet(t *testing.T, test func(*testing.T, *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, maxBackoff: 5 * time.Minute, view: cell.New(owner.View{}), nodes: map[string]*node{}, written: map[string]int{}, stored: map[string][]int{}}
		defer func() {
			for _, name := range f.listNodes() {
				f.kill(name)
			}
			time.Sleep(time.Second) // for messages in flight
		}()
		test(t, f)
	})
}

// wait lets virtual time pass.
func (f *fleet) wait(d time.Duration) {
	synctest.Sleep(d)
}

func (f *fleet) listNodes() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.nodes))
}

// findPeer returns the node to which from can send, or nil.
func (f *fleet) findPeer(from *node, name string) *node {
	f.mu.Lock()
	defer f.mu.Unlock()
	if to := f.nodes[name]; to != nil && !to.dead && !from.dead {
		f.messages++
		return to
	}
	return nil
}

// connect returns the Cluster of n.
func (f *fleet) connect(n *node) *Cluster {
	return &Cluster{
		Self: n.name, View: f.view, HandoverTimeout: time.Minute, OrderTimeout: f.orderTimeout, Leaving: n.leaving,
		ListStarved: func() []string { return f.starved },
		Peers: func() []string {
			f.peerLists.Add(1)
			return slices.DeleteFunc(f.listNodes(), func(s string) bool { return s == n.name })
		},
		Send: func(name string, message []byte) {
			if to := f.findPeer(n, name); to != nil {
				time.AfterFunc(5*time.Millisecond, func() { to.ReceiveMessage(n.name, message) })
			}
		},
		Call: func(ctx context.Context, name string, request []byte) error {
			to := f.findPeer(n, name)
			if to == nil || len(request) > 1<<20 {
				return errors.New("the request is lost")
			}
			if h, fragment, _ := decodeRequest(request); f.isOld {
				h.Account = nil
				request = encodeRequest(h, fragment)
			}
			err := to.ReceiveBacklog(ctx, request)
			if f.afterCall != nil {
				f.afterCall()
			}
			if err != nil || f.findPeer(n, name) != nil {
				return err
			}
			return errors.New("the response is lost")
		},
	}
}

// start runs a node. A nil disk is an empty one.
func (f *fleet) start(name string, disk *vfs.Mem) *node {
	f.t.Helper()
	if disk == nil {
		disk = vfs.NewMem()
	}
	n := &node{name: name, disk: disk, ledger: accounting.NewLedger(), leaving: make(chan struct{})}
	settingsOf := func(c testConfig) Settings {
		return Settings{
			Place: deliver.Place{Name: "out", URL: c.url, MaxBytes: c.maxBytes}, HTTP: &httpsend.Config{URL: c.url},
			Delivery: deliver.Settings{Capacity: 100, MaxItems: 20, MinBackoff: 50 * time.Millisecond, MaxBackoff: f.maxBackoff},
			Order:    order.ForSamples(time.Hour), Destination: HashDestination(c.url, nil),
			Account: account.DescribeURL("url", c.url), IsIdempotent: true,
		}
	}
	n.Set = NewSet(Config{Dir: "data", FS: disk, Items: "samples", Drain: 30 * time.Second, Cluster: f.connect(n)}, settingsOf,
		func(e *Endpoint, _ testConfig) *testSignal { return &testSignal{Endpoint: e, fleet: f, node: n} })
	n.configure(f.t, testConfig{url: "http://receiver"})
	ctx, cancel := context.WithCancel(accounting.NewContext(context.Background(), n.ledger))
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() { cancel(); running.Wait() }
	synctest.Wait()
	f.changeMembers(func() { f.nodes[name] = n })
	return n
}

func (n *node) configure(t *testing.T, c testConfig) {
	t.Helper()
	if err := n.Update([]testConfig{c}); err != nil {
		t.Fatal(err)
	}
}

func (n *node) status() deliver.Status { return n.Status()[0] }

func (f *fleet) changeMembers(change func()) {
	f.mu.Lock()
	change()
	f.mu.Unlock()
	var members []owner.Member
	for _, name := range f.listNodes() {
		members = append(members, owner.Member{Name: name})
	}
	f.view.Set(owner.NewView(members...))
}

// stop shuts a node down gracefully, and returns its disk.
func (f *fleet) stop(name string) *vfs.Mem {
	n := f.nodes[name]
	f.changeMembers(func() { delete(f.nodes, name) })
	n.stop()
	return n.disk
}

// kill crashes a node, and returns its disk as of the crash.
func (f *fleet) kill(name string) *vfs.Mem {
	n := f.nodes[name]
	f.disconnect(n)
	disk := n.disk.Crash()
	f.changeMembers(func() { delete(f.nodes, name) })
	n.abort()
	return disk
}

// abort stops a node without draining.
func (n *node) abort() {
	for _, e := range n.endpoints.Load() {
		e.abortDrain()
	}
	n.stop()
}

func (f *fleet) disconnect(n *node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n.dead = true
}

func (f *fleet) setFault(fault func(node, url, tenant string) deliver.Answer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
}

func (f *fleet) startOutage() { f.setFault(func(_, _, _ string) deliver.Answer { return unavailable }) }

// write appends the next sample of a series on a node.
func (f *fleet) write(ctx context.Context, name, series string) error {
	f.mu.Lock()
	n, payload := f.nodes[name], fmt.Appendf(nil, "%s %d %s", series, f.written[series], strings.Repeat("x", f.padding))
	f.mu.Unlock()
	now := time.Now().UnixMilli()
	err := n.Handlers()[0].Append(ctx, queue.Record{Kind: 1, Lanes: 1, Items: 1, MinTime: now, MaxTime: now, Payload: payload})
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.written[series]++
	}
	return err
}

// scrape writes a sample of each of twelve series every 5 s, on the node that owns it.
func (f *fleet) scrape(d time.Duration) {
	f.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
		for i := range 12 {
			series := fmt.Sprint("/", i)
			m, _ := f.view.Load().Owner(owner.StringKey(series), time.Now())
			if err := f.write(f.t.Context(), m.Name, series); err != nil {
				f.t.Fatal(err)
			}
		}
	}
}

// countMissing returns the number of written samples that the receiver lacks.
func (f *fleet) countMissing(prefix string) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for series, written := range f.written {
		if strings.HasPrefix(series, prefix) {
			n += written - len(f.stored[series])
		}
	}
	return n
}

// checkComplete fails the test unless each sample has arrived exactly once.
func (f *fleet) checkComplete() {
	f.t.Helper()
	missing := f.countMissing("")
	f.mu.Lock()
	defer f.mu.Unlock()
	if missing > 0 || f.rejected > 0 {
		f.t.Errorf("%d samples are missing, and %d were rejected", missing, f.rejected)
	}
}

// A testSignal is the Handler and the deliver.Signal of a node.
type testSignal struct {
	*Endpoint
	fleet   *fleet
	node    *node
	counter Counter
}

func (s *testSignal) Configure(testConfig) {}

func (s *testSignal) Protocol() Protocol {
	return Protocol{
		Signal: s, Queue: deliver.Config{Merges: 1, NoSearch: true, Tenant: readTestTenant}, Totals: s.counter.Totals,
		Probe: func(ctx context.Context) deliver.Answer { return s.Post(ctx, nil, deliver.Try{}) },
	}
}

func readTestTenant(rec queue.Record) string {
	tenant, _, _ := strings.Cut(string(rec.Payload[:min(len(rec.Payload), 40)]), "/")
	return tenant
}

// Post takes 20 ms. The receiver rejects out-of-order samples, unless they have a tenant.
func (s *testSignal) Post(ctx context.Context, recs []queue.Record, _ deliver.Try) deliver.Answer {
	f := s.fleet
	tenant := ""
	url := s.settings.Load().Place.URL
	if len(recs) > 0 {
		tenant = readTestTenant(recs[0])
	}
	delay := 20*time.Millisecond + time.Duration(f.slowness.Load())
	if url == "http://hangs" {
		delay = time.Hour
	}
	if f.trouble != nil && len(recs) > 0 {
		wait, a := f.trouble(s.node.name)
		if a.Outcome != deliver.Taken {
			return a
		}
		delay += wait
	}
	if f.hangs.Load() {
		backoff.Sleep(ctx, 30*time.Second)
		return unreachable
	}
	if !backoff.Sleep(ctx, delay) {
		return unreachable
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++
	if s.node.dead {
		return unreachable
	}
	if f.fault != nil {
		if a := f.fault(s.node.name, url, tenant); a.Outcome != deliver.Taken {
			return a
		}
	}
	if slices.ContainsFunc(recs, func(rec queue.Record) bool { return bytes.HasPrefix(rec.Payload, []byte("/poison")) }) {
		return internalError
	}
	for _, rec := range recs {
		var series string
		var n int
		_, _ = fmt.Sscan(string(rec.Payload[:min(len(rec.Payload), 40)]), &series, &n)
		if list := f.stored[series]; slices.Contains(list, n) || (tenant == "" && len(list) > 0 && n < list[len(list)-1]) {
			f.rejected++
		} else {
			f.stored[series] = append(list, n)
		}
	}
	return deliver.Answer{}
}

func (s *testSignal) Open(queue.Record) (int, error) { return 1, nil }
func (s *testSignal) Name(deliver.Piece) string      { return "" }

func (s *testSignal) Cut(recs []queue.Record) ([]deliver.Piece, error) {
	return []deliver.Piece{{Of: recs[0]}}, nil
}

func (s *testSignal) Join(p []deliver.Piece) queue.Record { return p[0].Of.(queue.Record) }

func (s *testSignal) Dropped(recs []queue.Record, reason string) {
	s.counter.AddDropped("", reason, len(recs), 0)
}
