package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	backlogTargets  = 12
	backlogSeries   = 200 // of each target
	backlogInterval = 2 * time.Second

	// backlogTimeout limits the steps whose duration these tests do not measure.
	backlogTimeout = 90 * time.Second

	// headStart is the time by which one node leaves an outage before the others. It exceeds the
	// longest backoff, so that node would deliver first unless it waits for its peers.
	headStart = 6 * time.Second
)

// A backlogCluster is a cluster that writes to Prometheus through an outageProxy.
// Prometheus rejects out-of-order samples, as it does by default.
type backlogCluster struct {
	*cluster
	targetFleet *testbed.Fleet
	prometheus  *promServer
	proxy       *outageProxy
	config      string               // of all nodes
	members     []string             // the running nodes, sorted
	killed      map[string]time.Time // by node
}

// newBacklogCluster starts the targets, Prometheus and the proxy. owners has a letter for each
// target, which names its owner while all nodes of c run.
func newBacklogCluster(c *cluster, owners string) *backlogCluster {
	c.t.Helper()
	b := &backlogCluster{
		cluster:     c,
		targetFleet: testbed.NewFleet(testbed.FleetConfig{Targets: backlogTargets, Series: backlogSeries}),
		prometheus:  newPrometheus(&logFixture{fixture: c.fixture, logs: c.t.TempDir()}),
		killed:      map[string]time.Time{},
	}
	b.proxy = newOutageProxy(c.t, c.host+":29090")
	for port, h := range map[string]http.Handler{":29101": b.targetFleet, ":29010": b.proxy} {
		server := c.serve(c.host+port, h)
		c.t.Cleanup(func() { server.Close() })
	}
	b.config = fmt.Sprintf(`prometheus.scrape "fleet" {
  targets = [
%[1]s  ]
  job_name        = "fleet"
  scrape_interval = %[2]q
  scrape_timeout  = %[3]q
  http_headers    = {%[4]q = [sys.env("NODE")]}
  forward_to      = [prometheus.remote_write.sink.receiver]

  clustering {
    enabled = true
  }
}

prometheus.remote_write "sink" {
  endpoint {
    url     = "http://%[5]s:29010/api/v1/write"
    headers = {%[4]q = sys.env("NODE")}
  }
}
`, b.formatTargets(owners), backlogInterval, backlogInterval-100*time.Millisecond, testbed.NodeHeader, c.host)
	for i := range c.addrs {
		c.node(string(rune('a' + i))).configure(b.config)
	}
	return b
}

// formatTargets returns the elements of the targets argument. Keys depend on the address of the
// fixture, so each target gets a URL parameter salt with which the ring assigns it to the wanted owner.
func (b *backlogCluster) formatTargets(owners string) string {
	var members []owner.Member
	for i := range b.addrs {
		members = append(members, owner.Member{Name: string(rune('a' + i))})
	}
	view := owner.NewView(members...)
	var text strings.Builder
	for n, g := range b.targetFleet.Groups(b.host + ":29101") {
		g.Labels["__address__"] = g.Targets[0]
		for salt := 0; ; salt++ {
			g.Labels["__param_salt"] = fmt.Sprint(salt)
			// The owner must also be the same while an older build takes part.
			byLabels, _ := view.Owner(owner.TargetKey(labels.FromMap(g.Labels)), time.Now())
			if m, _ := view.Owner(owner.FetchKey(labels.FromMap(g.Labels)), time.Now()); m.Name == owners[n:n+1] && m == byLabels {
				break
			}
		}
		text.WriteString("    {")
		for _, name := range slices.Sorted(maps.Keys(g.Labels)) {
			fmt.Fprintf(&text, "%q = %q, ", name, g.Labels[name])
		}
		text.WriteString("},\n")
	}
	return text.String()
}

// startNodes starts nodes, and waits until each of them has scraped a target as a member.
func (b *backlogCluster) startNodes(names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.node(name).start()
	}
	b.members = slices.Sorted(slices.Values(slices.Concat(b.members, names)))
	b.waitForMembers()
}

// stopNode ends a node with SIGTERM, and waits until its peers scrape its targets.
func (b *backlogCluster) stopNode(name string) {
	b.t.Helper()
	b.node(name).stop()
	b.removeMember(name)
}

// killNode ends a node with SIGKILL, and waits until its peers scrape its targets.
func (b *backlogCluster) killNode(name string) {
	b.t.Helper()
	b.killed[name] = b.node(name).kill()
	b.removeMember(name)
}

func (b *backlogCluster) removeMember(name string) {
	b.t.Helper()
	b.members = slices.DeleteFunc(b.members, func(m string) bool { return m == name })
	b.waitForMembers()
}

// waitForMembers waits until the members agree on the cluster, and until the new scrapes cover all
// targets and come from exactly the members.
func (b *backlogCluster) waitForMembers() {
	b.t.Helper()
	b.waitUntil(backlogTimeout, fmt.Sprint("the members are ", b.members), func() bool { return b.hasConverged(b.members...) })
	since := time.Now()
	b.waitUntil(backlogTimeout, fmt.Sprint(b.members, " scrape all targets"), func() bool {
		owners := b.findOwners(since)
		return len(owners) == backlogTargets && slices.Equal(slices.Compact(slices.Sorted(maps.Values(owners))), b.members)
	})
}

// findOwners returns the node that has scraped each target last. It omits the targets without a
// scrape after since.
func (b *backlogCluster) findOwners(since time.Time) map[string]string {
	owners := map[string]string{}
	for _, s := range b.listScrapes(since, time.Now()) {
		owners[s.Target] = s.By
	}
	return owners
}

// listScrapes returns the scrapes that the targets have served in a period, by target and time.
func (b *backlogCluster) listScrapes(from, to time.Time) (list []testbed.Scrape) {
	for n := range backlogTargets {
		for _, s := range b.targetFleet.Scrapes(n) {
			if !s.Time.Before(from) && s.Time.Before(to) {
				list = append(list, s)
			}
		}
	}
	return list
}

// startOutage makes the proxy fail all requests, and waits until every member has a backlog.
func (b *backlogCluster) startOutage() {
	b.t.Helper()
	b.proxy.setFault(func(string) bool { return true })
	b.wait(2 * backlogInterval)
	for _, name := range b.members {
		b.waitUntil(backlogTimeout, name+" has a backlog", func() bool { return b.node(name).readQueue().Backlog > 0 })
	}
}

// endOutage ends the outage for the node first, and after headStart for all nodes.
func (b *backlogCluster) endOutage(first string) {
	b.t.Helper()
	b.proxy.setFault(func(node string) bool { return node != first })
	b.wait(headStart)
	b.proxy.setFault(nil)
}

// readReport returns the node's report about itself, or the zero value if it does not respond.
func (d *divvy) readReport() (node fleet.Node) {
	d.fx.t.Helper()
	if code, body := d.get("/api/v0/fleet/node"); code == http.StatusOK && body != "" {
		if err := json.Unmarshal([]byte(body), &node); err != nil {
			d.fx.t.Fatalf("decode the report of %s: %v", d.addr, err)
		}
	}
	return node
}

// readQueue returns the state of the node's first endpoint, or the zero value if it does not respond.
func (d *divvy) readQueue() status.Endpoint {
	d.fx.t.Helper()
	if queues := d.readReport().Queues; len(queues) > 0 {
		return queues[0]
	}
	return status.Endpoint{}
}

// deleteStorage deletes the disk of a node that has stopped.
func (d *divvy) deleteStorage() {
	d.fx.t.Helper()
	if err := os.RemoveAll(d.storage); err != nil {
		d.fx.t.Fatal(err)
	}
}

// An outageProxy forwards remote write requests, fails the requests of selected nodes, and records
// the responses of the receiver. The header testbed.NodeHeader identifies the node.
type outageProxy struct {
	next *httputil.ReverseProxy

	mu          sync.Mutex
	latency     time.Duration          // of each forwarded request
	disconnects bool                   // a failed request ends with a closed connection instead of 503
	fault       func(node string) bool // reports whether a request fails; nil: none does
	accepted    map[string]int         // requests with samples, by node
	rejections  []string               // the 4xx responses
}

func newOutageProxy(t *testing.T, addr string) *outageProxy {
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	p := &outageProxy{accepted: map[string]int{}}
	p.next = &httputil.ReverseProxy{
		Rewrite:        func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: addr}) },
		Transport:      transport,
		ModifyResponse: p.recordResponse,
	}
	return p
}

func (p *outageProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	fault := p.fault
	disconnects := p.disconnects
	latency := p.latency
	p.mu.Unlock()
	switch {
	case fault == nil || !fault(r.Header.Get(testbed.NodeHeader)):
		time.Sleep(latency)
		p.next.ServeHTTP(w, r)
	case disconnects:
		panic(http.ErrAbortHandler)
	default:
		http.Error(w, "injected outage", http.StatusServiceUnavailable)
	}
}

func (p *outageProxy) recordResponse(resp *http.Response) error {
	const maxProbeBytes = 16 // a request without samples
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(body))
	node := resp.Request.Header.Get(testbed.NodeHeader)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case resp.StatusCode/100 == 4:
		p.rejections = append(p.rejections, fmt.Sprintf("%s to %s: %d %.200q", time.Now().Format("15:04:05.000"), node, resp.StatusCode, body))
	case resp.StatusCode/100 == 2 && resp.Request.ContentLength > maxProbeBytes:
		p.accepted[node]++
	}
	return err
}

func (p *outageProxy) setFault(fault func(node string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = fault
}

func (p *outageProxy) setLatency(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.latency = d
}

// useDisconnects makes failed requests end with a closed connection.
func (p *outageProxy) useDisconnects() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnects = true
}

func (p *outageProxy) countAccepted(node string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted[node]
}

func (p *outageProxy) listRejections() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.rejections)
}
