package targets

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/discovery/kubernetes"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

const sharedHosts = 20

// A sharingCluster has one discoverer for each node, and one pod on each host.
type sharingCluster struct {
	api    *kubefake.Server
	view   *cell.Cell[owner.View]
	lists  map[string]func() []string
	status map[string]*cell.Cell[owner.SharingStatus]
}

func newSharingCluster(t *testing.T) *sharingCluster {
	t.Parallel()
	c := &sharingCluster{api: kubefake.Start(t), view: cell.New(owner.View{}), lists: map[string]func() []string{}}
	c.status = map[string]*cell.Cell[owner.SharingStatus]{}
	for i := range sharedHosts {
		c.api.Set("nodes", &corev1.Node{Name: fmt.Sprint("h", i)})
		c.setPod(fmt.Sprint("p", i), i)
	}
	return c
}

func (c *sharingCluster) setPod(name string, host int) {
	c.api.Set("pods", &corev1.Pod{
		Namespace: "a", Name: name,
		Spec:   corev1.PodSpec{NodeName: fmt.Sprint("h", host), Containers: []corev1.Container{{Name: "app"}}},
		Status: corev1.PodStatus{PodIP: "10.0.0.1"},
	})
}

// setNodes makes these nodes the members, and starts the discoverers of new ones.
func (c *sharingCluster) setNodes(t *testing.T, shares bool, names ...string) {
	var members []owner.Member
	for _, name := range names {
		m := owner.Member{Name: name, From: time.Unix(2, 0)}
		if shares {
			m.Sharing.From = time.Unix(1, 0)
		}
		members = append(members, m)
	}
	c.view.Set(owner.NewView(members...))
	for _, name := range names {
		if c.lists[name] != nil {
			continue
		}
		node := &owner.HostWatcher{
			Name: name, View: c.view,
			Preview: func() (owner.View, bool) { return c.view.Load(), true }, Linger: func() time.Duration { return 0 },
		}
		c.status[name] = cell.New(owner.SharingStatus{})
		c.lists[name] = startDiscoverer(t, PodConfig{
			SDConfig: &kubernetes.SDConfig{Role: kubernetes.RolePod}, API: kube.Config{Server: c.api.Config().Host},
			Sharing: &Sharing{Node: node, Report: c.status[name].Set},
		})
	}
}

// awaitCopies waits until the nodes together list the given number of distinct targets, each copies
// times.
func (c *sharingCluster) awaitCopies(t *testing.T, targets, copies int) {
	t.Helper()
	await(t, func() bool {
		count := map[string]int{}
		for _, list := range c.lists {
			for _, target := range list() {
				count[target]++
			}
		}
		for _, n := range count {
			if n != copies {
				return false
			}
		}
		return len(count) == targets
	})
}

func TestEachPodIsListedByOwnerAndSuccessor(t *testing.T) {
	c := newSharingCluster(t)
	c.setNodes(t, true, "a", "b", "c", "d")
	c.awaitCopies(t, sharedHosts, 2)
	if n := c.api.RequestCount("list", "pods"); n != 2*sharedHosts {
		t.Errorf("%d lists of pods; want two for each host", n)
	}

	c.setPod("new", sharedHosts)
	c.api.Set("nodes", &corev1.Node{Name: fmt.Sprint("h", sharedHosts)})
	c.api.Delete("nodes", "", "h0") // its pod stays
	c.api.Delete("pods", "a", "p1")
	c.setPod("p1", 2) // a StatefulSet reuses the name on another host

	// The old p1 and the new one can make up the number before the new host is listed.
	await(t, func() bool {
		m, _ := c.view.Load().Owner(owner.HostKey(fmt.Sprint("h", sharedHosts)), time.Now())
		return slices.ContainsFunc(c.lists[m.Name](), func(target string) bool { return strings.Contains(target, `"new"`) })
	})
	c.awaitCopies(t, sharedHosts+1, 2)

	for i := range sharedHosts + 1 {
		host := fmt.Sprint("h", i)
		m, _ := c.view.Load().Owner(owner.HostKey(host), time.Now())
		isOnHost := func(target string) bool {
			return strings.Contains(target, fmt.Sprintf("%s=%q", owner.PodHostLabel, host))
		}
		if slices.ContainsFunc(c.lists[m.Name](), isOnHost) != (i != 1) {
			t.Errorf("the list of %s is wrong about %s", m.Name, host)
		}
	}
}

func TestWatchesFollowTheView(t *testing.T) {
	c := newSharingCluster(t)
	c.setNodes(t, true, "a", "b")
	c.awaitCopies(t, sharedHosts, 2)
	if n := c.api.RequestCount("list", "pods"); n != 2 {
		t.Errorf("%d lists of pods; want one of all hosts for each node", n)
	}
	c.setNodes(t, true, "a", "b", "c", "d", "e")
	c.awaitCopies(t, sharedHosts, 2)
	c.setNodes(t, false, "a", "b", "c", "d", "e")
	c.awaitCopies(t, sharedHosts, 5)
}

func TestKnownPodsStayWhileOtherHostsCannotBeListed(t *testing.T) {
	c := newSharingCluster(t)
	c.setNodes(t, false, "a")
	c.awaitCopies(t, sharedHosts, 1)
	c.api.Deny("pods", http.StatusInternalServerError)
	c.setNodes(t, true, "a", "b", "c")
	await(t, func() bool { s := c.status["b"].Load(); return s.Err != nil && s.IsUnfit && len(s.Unlisted) > 0 })
	if n := len(c.lists["a"]()); n != sharedHosts {
		t.Errorf("%d targets are left", n)
	}
	c.api.Deny("pods", 0)
	c.awaitCopies(t, sharedHosts, 2)
}

func TestAllPodsAreWatchedIfNodesAreForbidden(t *testing.T) {
	c := newSharingCluster(t)
	c.api.Deny("nodes", http.StatusForbidden)
	c.setNodes(t, true, "a", "b", "c")
	c.awaitCopies(t, sharedHosts, 3)
	if s := c.status["a"].Load(); s.IsUnfit || !strings.Contains(fmt.Sprint(s.Err), "needs the names of the Kubernetes nodes") {
		t.Errorf("the status is %+v", s)
	}
}

func TestWatchOfAllHostsCountsUntilItIsReplaced(t *testing.T) {
	f := func(isListed bool, want ...string) {
		t.Helper()
		all := watch.Key{Resource: "pods", Namespace: "shop"}
		s := &session{
			discoverer: &discoverer{pods: []watch.Key{all}},
			podWatches: map[watch.Key]*activeWatch{all: {Watch: &watch.Watch{}, isListed: isListed}},
			desired:    map[watch.Key]string{restrictToHost(all, "h1"): "h1"},
		}
		if got := s.buildStatus().Unlisted; !slices.Equal(got, want) {
			t.Errorf("all hosts are listed: %t; %q are unlisted, want %q", isListed, got, want)
		}
	}
	f(true)
	f(false, "h1")
}
