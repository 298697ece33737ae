package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// watchDelay is how long a change in the API server may take to reach the nodes.
const watchDelay = 7 * time.Second

// A kubeCluster is a cluster whose targets are pods in a dedicated namespace. Pod n is target n of
// the fleet. It has its own address, and serves /metrics on one of its three ports.
type kubeCluster struct {
	*cluster
	api       *kubetest.Server
	namespace string

	// endpointName makes nodes order their backlogs although each has its own URL; empty: they do not.
	endpointName string

	port          int32                        // serves the metrics; pods declare two more ports
	ips           []string                     // of pod n
	lifetimes     []podLifetime                // of pod n
	password      *atomic.Pointer[string]      // required by the pods; nil: none
	nodeReceivers map[string]*testbed.Receiver // the samples that each node has sent
	writeURLs     map[string]string            // by node
}

// A podLifetime is the period in which a pod existed.
type podLifetime struct{ created, deleted time.Time } // deleted is zero while it exists

func (l podLifetime) isRunning() bool { return !l.created.IsZero() && l.deleted.IsZero() }

// newKubeCluster prepares that many pods and nodes, none of which exists yet.
func newKubeCluster(t *testing.T, api *kubetest.Server, pods, nodes int) *kubeCluster {
	t.Helper()
	k := &kubeCluster{
		cluster: &cluster{
			fixture: newFixture(t, testbed.FleetConfig{Targets: pods, Series: 5, Hosts: pods}),
			nodes:   map[string]*divvy{},
		},
		api: api.With(t), lifetimes: make([]podLifetime, pods),
		password: &atomic.Pointer[string]{}, nodeReceivers: map[string]*testbed.Receiver{}, writeURLs: map[string]string{},
	}
	// The pods of all tests share addresses and differ by port.
	server, err := testbed.Serve("", 1000, http.HandlerFunc(k.servePod))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	for _, g := range k.fleet.Groups(server.Addr()) {
		ip, port, _ := net.SplitHostPort(g.Targets[0])
		number, _ := strconv.ParseInt(port, 10, 32)
		k.ips, k.port = append(k.ips, ip), int32(number)
	}
	k.namespace = fmt.Sprintf("e2e-%d", k.port)
	k.api.AddNamespace(k.namespace, map[string]string{"team": "shop"})
	for i := range nodes {
		k.addrs = append(k.addrs, fmt.Sprintf("%s:%d", k.host, 22345+i))
		k.startNodeReceiver(string(rune('a'+i)), fmt.Sprintf("%s:%d", k.host, 29010+i))
	}
	return k
}

// servePod responds as the pod whose address received the request.
func (k *kubeCluster) servePod(w http.ResponseWriter, r *http.Request) {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	n := slices.Index(k.ips, local.IP.String())
	if n >= 0 && r.URL.Path == "/debug/pprof/goroutine" { // the fleet only counts the scrape
		_ = pprof.Lookup("threadcreate").WriteTo(w, 0)
		w, r.URL.Path = httptest.NewRecorder(), "/metrics"
	}
	if n < 0 || r.URL.Path != "/metrics" {
		http.NotFound(w, r)
		return
	}
	if want := k.password.Load(); want != nil {
		if _, got, _ := r.BasicAuth(); got != *want {
			http.Error(w, "who are you?", http.StatusUnauthorized)
			return
		}
	}
	r.URL.Path = fmt.Sprintf("/t/%d/metrics", n)
	k.fleet.ServeHTTP(w, r)
}

// startNodeReceiver serves a remote write URL for one node. It records the node's samples and
// forwards them to the shared receiver.
func (k *kubeCluster) startNodeReceiver(node, addr string) {
	k.t.Helper()
	own := testbed.NewReceiver(testbed.ReceiverConfig{Record: true})
	s := k.fixture.serve(addr, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		again := r.Clone(r.Context())
		again.Body = io.NopCloser(bytes.NewReader(body))
		own.ServeHTTP(httptest.NewRecorder(), again)
		r.Body = io.NopCloser(bytes.NewReader(body))
		k.receiver.ServeHTTP(w, r)
	}))
	k.t.Cleanup(func() { s.Close() })
	k.nodeReceivers[node], k.writeURLs[node] = own, "http://"+addr+"/api/v1/write"
}

// configureNodes configures nodes with text and a prometheus.remote_write. They have the
// permissions of the manifests; sys.env("KUBECONFIG") is their kubeconfig file.
func (k *kubeCluster) configureNodes(text string, nodes ...string) {
	k.t.Helper()
	kubeconfig := k.api.Kubeconfig(k.api.Token("divvy", "divvy"))
	for _, name := range nodes {
		d := k.node(name)
		d.env = append(d.env, "KUBECONFIG="+kubeconfig)
		d.configure(fmt.Sprintf("%s\nprometheus.remote_write \"sink\" {\n  endpoint {\n    name = %q\n    url = %q\n  }\n}\n", text, k.endpointName, k.writeURLs[name]))
	}
}

// pod returns pod n.
func (k *kubeCluster) pod(n int) kubetest.Pod {
	return kubetest.Pod{
		Namespace: k.namespace, Name: fmt.Sprintf("p%04d", n), IP: k.ips[n],
		Ports:       map[string]int32{"admin": 1, "http": k.port, "probe": 2},
		Labels:      map[string]string{"app": "web"},
		Annotations: map[string]string{"example.org/port": fmt.Sprint(k.port)},
	}
}

// createPods creates the pods [from, to).
func (k *kubeCluster) createPods(from, to int) {
	k.t.Helper()
	k.createPodsWith(from, to, func(*kubetest.Pod) {})
}

// createPodsWith is like createPods, but first applies change to each pod.
func (k *kubeCluster) createPodsWith(from, to int, change func(*kubetest.Pod)) {
	k.t.Helper()
	var pods []kubetest.Pod
	for n := from; n < to; n++ {
		p := k.pod(n)
		change(&p)
		pods = append(pods, p)
	}
	k.api.SetPods(pods)
	for n := from; n < to; n++ {
		k.lifetimes[n].created = time.Now()
	}
}

// deletePods removes the pods [from, to).
func (k *kubeCluster) deletePods(from, to int) {
	k.t.Helper()
	for n := from; n < to; n++ {
		k.lifetimes[n].deleted = time.Now()
		k.api.DeletePod(k.namespace, k.pod(n).Name)
	}
}

// awaitPodsScraped waits for a new scrape of every running pod in [from, to).
func (k *kubeCluster) awaitPodsScraped(limit time.Duration, from, to int) {
	k.t.Helper()
	now := time.Now()
	k.waitUntil(limit, "all pods are scraped", func() bool {
		for n := from; n < to; n++ {
			if s := k.fleet.Scrapes(n); k.lifetimes[n].isRunning() && (len(s) == 0 || s[len(s)-1].Time.Before(now)) {
				return false
			}
		}
		return true
	})
}

// checkPodSlots fails the test unless every pod was scraped exactly once in each slot from its
// first scrape until its deletion, except for tolerated slots.
func (k *kubeCluster) checkPodSlots(tolerated ...func(testbed.Violation) bool) {
	k.t.Helper()
	requireSlotGroup(k.t)
	var slots testbed.Slots
	for n, l := range k.lifetimes {
		before := l.deleted
		if before.IsZero() {
			before = time.Now().Add(-slotLate)
		}
		if !l.created.IsZero() {
			slots.AddTarget(k.fleet.Scrapes(n), slotInterval, before)
		}
	}
	slips := slices.DeleteFunc(slots.Violations, func(s testbed.Violation) bool {
		return slices.ContainsFunc(tolerated, func(ok func(testbed.Violation) bool) bool { return ok(s) })
	})
	k.t.Logf("%d slots served, longest gap %s, %d of %d bad slots not tolerated", slots.Served, slots.LongestGap, len(slips), len(slots.Violations))
	for _, s := range slips[:min(len(slips), 8)] {
		k.t.Errorf("%s was scraped %d times at %s, by %q", s.Target, s.Scrapes, s.Slot.Format("15:04:05.000"), s.By)
	}
	if len(slips) > 8 {
		k.t.Errorf("and %d more", len(slips)-8)
	}
	if slices.ContainsFunc(slips, func(s testbed.Violation) bool { return s.Scrapes > 1 }) {
		forbidRepeat(k.t)
	}
}

// tolerateCrash returns a filter that tolerates one missed or doubled slot per target around a
// node's crash at the given time.
func tolerateCrash(at time.Time) func(testbed.Violation) bool {
	tolerated := map[string]int{}
	return func(s testbed.Violation) bool {
		if s.Slot.Before(at.Add(-maxSilence)) || s.Slot.After(at.Add(maxGap)) || s.Scrapes > 2 {
			return false
		}
		tolerated[s.Target]++
		return tolerated[s.Target] == 1
	}
}

// instance returns the instance label of pod n.
func (k *kubeCluster) instance(n int) string { return fmt.Sprintf("%s:%d", k.ips[n], k.port) }

// groupByInstance returns the samples of the series of that name by instance, as they
// arrived.
func groupByInstance(r *testbed.Receiver, name string) map[string][]testbed.Point {
	all := map[string][]testbed.Point{}
	for text, list := range r.Series() {
		if !strings.Contains(text, fmt.Sprintf("__name__=%q", name)) {
			continue
		}
		_, rest, _ := strings.Cut(text, `instance="`)
		instance, _, _ := strings.Cut(rest, `"`)
		all[instance] = append(all[instance], list...)
	}
	return all
}

// checkStaleMarkers fails the test unless each series of a deleted pod got one staleness marker
// within two intervals plus delay, and no other series got any.
//
// Markers may be missing for pods deleted around the times in left. A node left then, and its
// scrape cache of such pods was lost before the new owner's first scrape.
func (k *kubeCluster) checkStaleMarkers(delay time.Duration, left ...time.Time) {
	k.t.Helper()
	tolerated, wrong := 0, 0
	for _, name := range []string{"up", "testbed_scrapes_total"} {
		all := groupByInstance(k.receiver, name)
		for n, l := range k.lifetimes {
			why, unmarked := l.findMarkerError(all[k.instance(n)], 2*slotInterval+delay)
			switch {
			case why == "":
			case unmarked && slices.ContainsFunc(left, l.isDeletedDuringHandover):
				tolerated++
			default:
				wrong++
				if wrong <= 5 {
					k.t.Errorf("%s of %s (created %s, deleted %s): %s", name, k.pod(n).Name,
						l.created.Format("15:04:05.000"), l.deleted.Format("15:04:05.000"), why)
				}
			}
		}
	}
	if wrong > 5 {
		k.t.Errorf("and %d more", wrong-5)
	}
	if tolerated > 0 {
		k.t.Logf("%d series of pods deleted while their node left were not marked", tolerated)
	}
}

// isDeletedDuringHandover reports whether the pod was deleted between the last slot of a node that
// received SIGTERM at left and the first slot of its successor.
func (l podLifetime) isDeletedDuringHandover(left time.Time) bool {
	return l.deleted.After(left.Add(leadTime-time.Second)) && l.deleted.Before(left.Add(leadTime+slotInterval+time.Second))
}

// findMarkerError describes an error in the staleness markers of a pod's series, or returns "".
// unmarked is true if the marker is missing.
func (l podLifetime) findMarkerError(list []testbed.Point, limit time.Duration) (why string, unmarked bool) {
	var at []time.Time
	for _, p := range list {
		if p.Stale() {
			at = append(at, time.UnixMilli(p.T))
		}
	}
	switch {
	case l.deleted.IsZero() && len(at) > 0:
		return fmt.Sprintf("running, but marked stale at %s", at[0].Format("15:04:05.000")), false
	case l.deleted.IsZero() || len(list) == 0:
		return "", false
	case len(at) != 1:
		return fmt.Sprintf("marked stale %d times", len(at)), len(at) == 0
	case at[0].Sub(l.deleted) > limit:
		return fmt.Sprintf("marked stale %s after its deletion", at[0].Sub(l.deleted)), false
	case !list[len(list)-1].Stale():
		return "a sample came after the marker", false
	}
	return "", false
}

// findPodOwners returns the node that sent the newest sample of each running pod, by pod name.
func (k *kubeCluster) findPodOwners() map[string]string {
	newest, out := map[string]int64{}, map[string]string{}
	for node, r := range k.nodeReceivers {
		all := groupByInstance(r, "up")
		for n, l := range k.lifetimes {
			name := k.pod(n).Name
			for _, p := range all[k.instance(n)] {
				if l.isRunning() && p.T > newest[name] {
					newest[name], out[name] = p.T, node
				}
			}
		}
	}
	return out
}

// checkPodScrapesDelivered waits until all scrapes so far have arrived, except for scrapes that
// crashed nodes had not yet committed.
func (k *kubeCluster) checkPodScrapesDelivered(crashes ...time.Time) {
	k.t.Helper()
	now := time.Now()
	var lost []testbed.Scrape
	for end := now.Add(10 * time.Second); ; k.wait(100 * time.Millisecond) {
		lost = slices.DeleteFunc(testbed.Check(k.fleet, k.receiver, now).Lost, func(s testbed.Scrape) bool {
			return slices.ContainsFunc(crashes, func(at time.Time) bool {
				return s.Time.After(at.Add(-commitLag)) && s.Time.Before(at.Add(slotEarly))
			})
		})
		if len(lost) == 0 || time.Now().After(end) {
			break
		}
	}
	if len(lost) > 0 {
		k.t.Errorf("%d scrapes were made and lost: %s", len(lost), describeScrapes(lost))
	}
	if r := k.receiver.Report(); r.SeriesOutOfOrder > 0 {
		k.t.Errorf("%d samples arrived out of order", r.SeriesOutOfOrder)
	}
}
