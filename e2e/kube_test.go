package e2e

import (
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// Permissions, discovery and events work with a real Kubernetes API server.
func TestKubernetes(t *testing.T) {
	f := shareAPIServer(t)
	f("roles match the required permissions", rolesMatchRequiredPermissions)
	f("every role finds its objects", everyRoleFindsItsObjects)
	f("a rotated secret is used", rotatedSecretIsUsed)
	f("events arrive once", eventsArriveOnce)
	f("the state of objects follows the server", objectStateFollowsTheServer)
}

// Pods are scraped once in each slot while objects and nodes change.
func TestKubernetesChangesCostNoSlot(t *testing.T) {
	f := shareAPIServer(t)
	f("rolling restarts mark no active series stale", rollingRestarts)
	f("pods with many ports are scraped once", podsWithManyPorts)
	f("invalid objects do not affect others", invalidObjectsDoNotAffectOthers)
	f("a removal during a move ends series once", removalDuringMoveEndsSeriesOnce)
	f("pods deleted before a join are marked", podsDeletedBeforeJoinAreMarked)
	f("many objects cost little", manyObjectsCostLittle)
	f("the state of objects survives restarts", objectStateSurvivesRestarts)
}

// The same holds while each node watches only a part of the pods.
func TestKubernetesSharedDiscoveryCostsNoSlot(t *testing.T) {
	f := shareAPIServer(t)
	f("discovery.kubernetes", discoveryIsShared)
	f("PodMonitors", podMonitorsAreShared)
	f("profiles", profiledPodsAreShared)
}

// shareAPIServer starts an API server, and returns a function that runs a parallel
// subtest with it. The subtests must not stop the server.
func shareAPIServer(t *testing.T) func(name string, test func(*testing.T, *kubetest.Server)) {
	t.Parallel()
	api := kubetest.Start(t)
	installManifests(t, api)
	return func(name string, test func(*testing.T, *kubetest.Server)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, api)
		})
	}
}

// A pod whose three ports are relabelled to one address remains one target while nodes join and
// leave.
func podsWithManyPorts(t *testing.T, api *kubetest.Server) {
	k := newKubeCluster(t, api, 30, 4)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b", "c", "d")
	k.applyPodMonitor("web", "web", toOnePort)
	k.createPods(0, 30)
	k.start("a", "b", "c")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 30)
	k.start("a", "b", "c", "d")
	k.wait(2 * slotInterval)
	k.node("b").stop()
	k.wait(2 * slotInterval)
	k.checkPodSlots()
	k.checkStaleMarkers(0)
	at := k.node("c").kill()
	k.wait(3 * slotInterval)
	k.checkPodSlots(tolerateCrash(at))
	k.checkStaleMarkers(0)
	k.checkPodScrapesDelivered(at)
	if n := len(k.findPodOwners()); n != 30 {
		t.Errorf("%d pods were seen", n)
	}
}

// Pods are replaced before and during a rolling restart of all nodes. No series of a running pod is
// marked stale, and only membership changes move targets.
func rollingRestarts(t *testing.T, api *kubetest.Server) {
	n := *podCount
	k := newKubeCluster(t, api, 3*n, 3)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b", "c")
	k.applyPodMonitor("web", "web", toOnePort)
	k.createPods(0, n)
	k.start("a", "b", "c")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, n)
	k.wait(slotInterval)

	before := k.findPodOwners()
	k.replacePods(0, n/2)
	k.wait(2 * slotInterval)
	moved := 0
	for name, node := range k.findPodOwners() {
		if was := before[name]; was != "" && was != node {
			moved++
		}
	}
	if moved > 0 {
		t.Errorf("%d pods moved because other pods were replaced", moved)
	}

	var left []time.Time
	for i, name := range []string{"a", "b", "c"} {
		left = append(left, time.Now())
		k.node(name).signal(syscall.SIGTERM)
		k.replacePods(n/2+i*n/3, n/2+(i+1)*n/3)
		if code := k.node(name).awaitExit(30 * time.Second); code != 0 {
			t.Errorf("%s exited with code %d", name, code)
		}
		k.node(name).start()
	}
	k.waitUntil(leadTime, "all nodes take part", func() bool { return k.hasConverged("a", "b", "c") })
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 3*n)
	k.wait(slotInterval + watchDelay)
	k.checkPodSlots()
	k.checkStaleMarkers(watchDelay, left...)
	t.Logf("pods were scraped for %s after their deletion at most", k.measureDeletionLag())
	k.checkPodScrapesDelivered()
}

// Pods are deleted while the watches of a and b are delayed. A node that has never
// listed these pods then joins and becomes the owner of some. Their series still get
// one staleness marker each, from the former owners.
func podsDeletedBeforeJoinAreMarked(t *testing.T, api *kubetest.Server) {
	const n, deleted = 60, 30
	k := newKubeCluster(t, api, n, 3)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b", "c")
	proxy := startLoadBalancer(t, strings.TrimPrefix(api.URL(), "https://"), time.Hour)
	proxy.routeNode(k.node("a"), api.URL())
	proxy.routeNode(k.node("b"), api.URL())
	k.applyPodMonitor("web", "web", toOnePort)
	k.createPods(0, n)
	k.node("a").start()
	k.node("b").start()
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, n)

	proxy.gate.Lock()
	openGate := sync.OnceFunc(proxy.gate.Unlock)
	defer openGate()
	deletion := time.Now()
	k.deletePods(0, deleted)
	k.start("a", "b", "c")
	k.wait(slotInterval + slotLate)
	openGate()
	delay := time.Since(deletion) + watchDelay
	k.awaitMarkers(deletion.Add(delay + 2*slotInterval))
	k.wait(slotInterval) // for a second marker
	k.checkPodSlots()
	k.checkStaleMarkers(delay)
	k.checkPodScrapesDelivered()
}

// awaitMarkers waits until the series of all deleted pods have a staleness marker,
// or until the deadline.
func (k *kubeCluster) awaitMarkers(deadline time.Time) {
	for ; time.Now().Before(deadline); k.wait(250 * time.Millisecond) {
		up, missing := groupByInstance(k.receiver, "up"), false
		for n, l := range k.lifetimes {
			_, unmarked := l.findMarkerError(up[k.instance(n)], 0)
			missing = missing || unmarked
		}
		if !missing {
			return
		}
	}
}

// replacePods replaces each pod i in [from, to) with pod i+podCount, a few at a time. It creates
// the new pods first.
func (k *kubeCluster) replacePods(from, to int) {
	k.t.Helper()
	const step = 10
	for at := from; at < to; at += step {
		end := min(at+step, to)
		k.createPods(at+*podCount, end+*podCount)
		k.deletePods(at, end)
	}
}

// Nodes keep scraping their known targets during an API server outage. A node that starts during
// the outage takes over no targets, because it cannot discover them. All nodes catch up afterwards
// without a burst of requests.
func TestKubernetesOutageCostsNoSlot(t *testing.T) {
	t.Parallel()
	api := kubetest.Start(t)
	installManifests(t, api)
	const n = 90
	k := newKubeCluster(t, api, 2*n, 3)
	k.configureNodes(formatPodMonitorsConfig(k.namespace), "a", "b", "c")
	k.applyPodMonitor("web", "web", toOnePort)
	k.createPods(0, n)
	k.start("a", "b", "c")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, n)

	api.Stop()
	down := time.Now()
	k.node("c").stop()
	k.node("c").launch()
	k.wait(time.Until(down.Add(*apiOutage)))
	if !k.hasConverged("a", "b") {
		t.Errorf("a sees %q", k.node("a").listParticipants())
	}
	api.Restart()
	up := time.Now()
	k.createPods(n, n+10)
	k.deletePods(0, 10)
	k.awaitPodsScraped(catchUpTimeout, n, n+10)
	t.Logf("new pods were scraped %s after the API server was back", time.Since(up))
	k.waitUntil(catchUpTimeout, "the restarted node takes part", func() bool { return k.hasConverged("a", "b", "c") })
	// Each node lists and watches monitors and pods. The limit is doubled for requests that the
	// starting server rejects.
	if n := api.CountListsAndWatches("podmonitors", "pods"); n > 3*2*2*2 {
		t.Errorf("nodes sent %d list and watch requests after the API server was back", n)
	}
	k.waitUntil(catchUpTimeout, "deleted pods are no longer scraped", func() bool { return k.hasNoRecentScrapes(0, 10) })
	// A pod that has moved to c is not scraped even before a and b learn of its deletion.
	k.awaitMarkers(up.Add(catchUpTimeout + 2*slotInterval))
	k.wait(slotInterval)
	k.checkPodSlots()
	k.checkStaleMarkers(min(time.Since(up), catchUpTimeout))
	k.checkPodScrapesDelivered()
}

// measureDeletionLag returns the longest time for which a pod was scraped after its deletion.
func (k *kubeCluster) measureDeletionLag() (longest time.Duration) {
	for n, l := range k.lifetimes {
		if s := k.fleet.Scrapes(n); !l.deleted.IsZero() && len(s) > 0 {
			longest = max(longest, s[len(s)-1].Time.Sub(l.deleted))
		}
	}
	return longest
}

// hasNoRecentScrapes reports whether the pods [from, to) were not scraped for two intervals.
func (k *kubeCluster) hasNoRecentScrapes(from, to int) bool {
	for n := from; n < to; n++ {
		if s := k.fleet.Scrapes(n); len(s) > 0 && time.Since(s[len(s)-1].Time) < 2*slotInterval {
			return false
		}
	}
	return true
}

// catchUpTimeout is how long nodes may take to apply changes after an API server outage.
const catchUpTimeout = 30 * time.Second
