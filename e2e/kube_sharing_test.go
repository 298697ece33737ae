package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	sharedPods  = 36
	sharedHosts = 12

	// lingerTimeout is how long a node may still list the pods that have moved away.
	lingerTimeout = 15*time.Second + 2*slotInterval + 5*time.Second + watchDelay
)

func (k *kubeCluster) nameHost(n int) string { return fmt.Sprintf("%s-%d", k.namespace, n%sharedHosts) }

// newSharedKube prepares four nodes on the first four hosts, and creates the pods. The hosts are in two zones.
func newSharedKube(t *testing.T, api *kubetest.Server, locality string) *kubeCluster {
	k := newKubeCluster(t, api, sharedPods+6, 4)
	for i := range sharedHosts {
		k.api.Apply(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: %s, labels: {topology.kubernetes.io/zone: z%d}}}", k.nameHost(i), i%2))
	}
	for i, name := range nameNodes(4) {
		d := k.node(name)
		d.env, d.currentArgs = append(d.env, "K8S_NODE_NAME="+k.nameHost(i)), append(d.currentArgs, "--cluster.locality="+locality)
	}
	k.createPodsOnHosts(0, sharedPods)
	return k
}

func (k *kubeCluster) createPodsOnHosts(from, to int) {
	n := from
	k.createPodsWith(from, to, func(p *kubetest.Pod) { p.Node, n = k.nameHost(n), n+1 })
}

// awaitCopies waits until the nodes together list each target that often. Each of them must then
// report that all pods are scraped once.
func (k *kubeCluster) awaitCopies(copies int, nodes ...string) (f fleet.Status) {
	k.t.Helper()
	k.waitUntil(lingerTimeout, fmt.Sprintf("each target is listed %d times", copies), func() bool {
		k.wait(time.Second)
		known := 0
		for _, n := range k.node(nodes[0]).readFleet().Nodes {
			known += n.Load.Known
		}
		return known == copies*sharedPods
	})
	for _, name := range nodes {
		k.waitUntil(watchDelay+slotInterval, name+" reports full coverage", func() bool {
			f = k.node(name).readFleet()
			return len(f.Verdict) == 0 && len(f.Coverage) == 1 && f.Coverage[0].Targets == sharedPods
		})
	}
	return f
}

// describeSharedDiscovery returns a configuration whose rules drop the ports beside http, and all
// labels of discovery if it is shared.
func describeSharedDiscovery(namespace string, isShared bool) string {
	return fmt.Sprintf(`
discovery.kubernetes "pods" {
  role            = "pod"
  kubeconfig_file = sys.env("KUBECONFIG")
  namespaces { names = [%q] }
  clustering { enabled = %t }
}
discovery.relabel "pods" {
  targets = discovery.kubernetes.pods.targets
  rule {
    source_labels = ["__meta_kubernetes_pod_container_port_name"]
    regex         = "http"
    action        = "keep"
  }
  rule {
    regex  = %q
    action = "labeldrop"
  }
}
prometheus.scrape "pods" {
  targets         = discovery.relabel.pods.output
  scrape_interval = "5s"
  scrape_timeout  = "4s"
  forward_to      = [prometheus.remote_write.sink.receiver]
  clustering { enabled = true }
}
`, namespace, isShared, map[bool]string{true: "__meta_.*", false: "none"}[isShared])
}

// Reloads turn shared discovery on. Then nodes join, leave and crash while pods are replaced.
func discoveryIsShared(t *testing.T, api *kubetest.Server) {
	k := newSharedKube(t, api, "off")
	k.configureNodes(describeSharedDiscovery(k.namespace, false), "a", "b", "c")
	k.start("a", "b", "c")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, sharedPods)
	k.configureNodes(describeSharedDiscovery(k.namespace, true), nameNodes(4)...)
	for _, name := range []string{"a", "b", "c"} {
		k.node(name).signal(syscall.SIGHUP)
		k.wait(2 * time.Second)
	}
	k.start("a", "b", "c", "d")
	k.deletePods(0, 6)
	k.createPodsOnHosts(sharedPods, sharedPods+6)
	k.awaitCopies(2, "a", "b", "c", "d")
	for _, name := range nameNodes(4) {
		if _, page := k.node(name).get("/targets?q=" + url.QueryEscape("p0007 admin")); !strings.Contains(page, "1 dropped target matches") {
			t.Errorf("%s does not find the dropped target once", name)
		}
		if text, code := k.node(name).runFleet("owner", k.instance(7)); code != 0 || !strings.Contains(text, "is scraped by "+k.findPodOwners()["p0007"]) || !strings.Contains(text, k.nameHost(7)) {
			t.Errorf("%s names the owner with code %d: %s", name, code, text)
		}
	}
	k.leaveAndCrash()
}

func (k *kubeCluster) leaveAndCrash() {
	k.node("b").stop()
	k.wait(slotInterval)
	k.checkPodSlots()
	at := k.node("c").kill()
	k.wait(3 * slotInterval)
	k.checkPodSlots(tolerateCrash(at))
	k.checkStaleMarkers(watchDelay + slotInterval)
	k.checkPodScrapesDelivered(at)
}

// The nodes find their zones, and scrape the pods of a PodMonitor on their own hosts or in their
// zones. A restart and a reload during an outage of the receiver lose no samples.
func podMonitorsAreShared(t *testing.T, api *kubetest.Server) {
	k := newSharedKube(t, api, "host")
	k.endpointName = "sink"
	k.configureNodes(strings.Replace(formatPodMonitorsConfig(k.namespace), "  clustering {", "  share_discovery = true\n  clustering {", 1), nameNodes(4)...)
	k.applyPodMonitor("web", "web", toOnePort)
	k.start("a", "b", "c", "d")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, sharedPods)
	f := k.awaitCopies(2, "a", "b", "c", "d")
	if sum := fleet.SumTraffic(f.Nodes); sum.Host == 0 || sum.Zone == 0 || sum.Across+sum.Unknown > 0 || f.Nodes[3].Zone != "z1" {
		t.Errorf("the traffic is %+v, and d is in zone %q", sum, f.Nodes[3].Zone)
	}
	holders := k.findPodOwners()
	for n := range sharedPods {
		host, node := n%sharedHosts, indexOf(holders[k.pod(n).Name])
		if (host < 4 && node != host) || node%2 != host%2 {
			t.Errorf("node %d scrapes a pod on host %d", node, host)
		}
	}
	k.receiver.SetFault(testbed.Fault{Status: http.StatusServiceUnavailable})
	// No peer accepts the backlog of another URL. If a peer's is older, a waits for it until its drain ends.
	const drain = 30 * time.Second
	k.node("a").signal(syscall.SIGTERM)
	if k.node("a").awaitExit(leadTime+slotInterval+drain+maxSchedulingDelay) != 0 {
		t.Error("a has ended with an error")
	}
	k.node("d").signal(syscall.SIGHUP)
	k.node("a").start()
	k.wait(slotInterval)
	recovered := time.Now()
	k.receiver.SetFault(testbed.Fault{})
	k.waitUntil(time.Minute, "the backlogs arrive", func() bool { return len(testbed.Check(k.fleet, k.receiver, recovered).Lost) == 0 })
	k.checkPodScrapesDelivered()
	k.leaveAndCrash()
}

const sharedProfiles = `pyroscope.scrape "pods" {
  targets         = discovery.relabel.pods.output
  scrape_interval = "5s"
  scrape_timeout  = "4s"
  forward_to      = [pyroscope.write.out.receiver]
  clustering { enabled = true }
  profiling_config {
    profile.process_cpu { enabled = false }
    profile.memory { enabled = false }
    profile.block { enabled = false }
    profile.mutex { enabled = false }
  }
}
pyroscope.write "out" {
  endpoint { url = "http://%s:24040" }
}
`

// Each pod is profiled once in each slot while a node joins and another one leaves.
func profiledPodsAreShared(t *testing.T, api *kubetest.Server) {
	k, server := newSharedKube(t, api, "zone"), pyroscope.New()
	listener := k.fixture.serve(k.host+":24040", server)
	t.Cleanup(func() { listener.Close() })
	discovery, _, _ := strings.Cut(describeSharedDiscovery(k.namespace, true), "prometheus.scrape")
	k.configureNodes(discovery+fmt.Sprintf(sharedProfiles, k.host), nameNodes(4)...)
	k.start("a", "b")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, sharedPods)
	k.start("a", "b", "c")
	k.awaitCopies(2, "a", "b", "c")
	k.node("a").stop()
	k.wait(2 * slotInterval)
	k.checkPodSlots()
	k.node("b").stop()
	k.node("c").stop()
	if got, want := len(server.Pushes()), int(k.fleet.Answered()); got != want {
		t.Errorf("%d of %d profiles have arrived", got, want)
	}
}

// A node joins, one reloads and one restarts while the receiver is down. Each line arrives once.
func TestKubernetesLogsWithSharedDiscoveryArriveOnce(t *testing.T) {
	t.Parallel()
	names := nameNodes(4)
	s := newPodLogSetup(t, 0, names...)
	for host := range 6 {
		kubelet := s.api.StartKubelet(fmt.Sprint("host-", host))
		for range 3 {
			s.pods = append(s.pods, kubelet.Run(kubetest.Pod{Namespace: s.namespace, Name: fmt.Sprintf("p%04d", len(s.pods))}))
		}
	}
	s.written = make([]int, len(s.pods))
	config := strings.Replace(fmt.Sprintf(podLogsConfig, s.namespace, s.host), "  namespaces {", "  clustering { enabled = true }\n  namespaces {", 1)
	for i, name := range names {
		d := s.node(name)
		d.env, d.currentArgs = append(d.env, fmt.Sprint("K8S_NODE_NAME=host-", i)), append(d.currentArgs, "--cluster.locality=host")
		d.configure(config)
	}
	stop := s.startWriting()
	s.start("a", "b", "c")
	s.receiver.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
	s.start(names...)
	s.node("a").configure(strings.Replace(config, `names = [`, `names = ["empty", `, 1))
	s.node("a").signal(syscall.SIGHUP)
	s.node("b").stop()
	s.node("b").start()
	s.receiver.SetFault(nil)
	s.node("c").stop()
	s.wait(2 * time.Second)
	stop()
	s.checkLines(0)
	if !s.node("d").readFleet().SharesDiscovery {
		t.Error("discovery is not shared")
	}
}
