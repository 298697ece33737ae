package kubestate

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/kube-state-metrics/v2/pkg/metric"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

var podsAndNodes = Settings{Resources: []string{"pods", "nodes"}}

func TestShardsFollowNamespaces(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		e := startExporter(t, api.Config(), podsAndNodes, nil)
		addPod(api, "new", "job")
		api.Delete("namespaces", "", "bank")
		advanceTime(2 * assignedLinger)

		want := []Shard{"nodes", "pods/new", "pods/shop"}
		if !slices.Equal(e.shards.Load(), want) || !slices.Equal(e.status.Load().Watched, want) {
			t.Errorf("published %q, watched %q", e.shards.Load(), e.status.Load().Watched)
		}
		e.expect("pods/new", `pod="job"`)
		e.expect("pods/bank", "error: unknown shard")
		e.expect("secrets", "error: unknown shard")
	})
}

func TestOnlyOwnerAndSuccessorWatch(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		for i := range 20 {
			addPod(api, fmt.Sprint("n", i), "web")
		}

		members := []owner.Member{{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}}
		for i := range members {
			members[i].From = time.Now()
		}
		view := cell.New(owner.NewView(members...))
		node := &owner.HostWatcher{Name: "a", Preview: func() (owner.View, bool) { return view.Load(), true }}
		e := startExporter(t, api.Config(), podsAndNodes, node)

		// checkWatched compares the watches with the assignment at an instant.
		checkWatched := func(at time.Time) (others []Shard) {
			t.Helper()
			for _, shard := range e.shards.Load() {
				first, _ := view.Load().OwnerOf(locate(shard), at)
				second, _ := view.Load().SuccessorOf(locate(shard), at)
				isWatched := slices.Contains(e.status.Load().Watched, shard)
				if isWatched != (first.Name == "a" || second.Name == "a") {
					t.Errorf("%s of %s and %s: watched is %t", shard, first.Name, second.Name, isWatched)
				}
				if !isWatched {
					others = append(others, shard)
				}
			}
			return others
		}
		others := checkWatched(time.Now())

		// A scrape that is not clustered needs one list, and its watch ends later.
		lists := api.RequestCount("list", "pods")
		for range 20 {
			e.expect(others[len(others)-1], `pod="web"`)
			advanceTime(time.Minute)
		}
		if n := api.RequestCount("list", "pods") - lists; n != 1 {
			t.Errorf("%d lists for the scrapes of one shard", n)
		}
		advanceTime(scrapedLinger)
		checkWatched(time.Now())

		// Watches start before an announced change applies.
		members[3].Until = time.Now().Add(5 * time.Second)
		view.Set(owner.NewView(members...))
		advanceTime(2 * syncInterval)
		if len(checkWatched(members[3].Until)) == len(others) {
			t.Error("no shard has moved")
		}
	})
}

func TestLastStateIsServedForLimitedTime(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		e := startExporter(t, api.Config(), podsAndNodes, nil)
		advanceTime(2 * maxAge) // a state without changes does not age

		api.SetDown(true)
		advanceTime(maxAge - time.Minute)
		e.expect("pods/shop", `pod="web"`)
		if s := e.status.Load(); s.Err == nil || s.Age.Round(time.Minute) != maxAge-time.Minute {
			t.Errorf("status during the outage: %+v", s)
		}

		advanceTime(2 * time.Minute)
		e.expect("pods/shop", "error: the last state is older than 10m")

		addPod(api, "shop", "new")
		api.SetDown(false)
		advanceTime(retryTime)
		e.expect("pods/shop", `pod="new"`)
		if s := e.status.Load(); s.Err != nil || s.Age != 0 {
			t.Errorf("status after the outage: %+v", s)
		}
	})
}

func TestNodeIsPrimedOnlyAfterListing(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		api.SetDown(true)
		e := startExporter(t, api.Config(), Settings{Resources: []string{"nodes"}}, nil)
		advanceTime(2 * primeTimeout)

		e.expect("nodes", "error: the objects are not listed yet: list nodes")
		if e.status.Load().IsPrimed {
			t.Error("primed without a list")
		}

		api.SetDown(false)
		advanceTime(retryTime)
		if !e.status.Load().IsPrimed {
			t.Error("not primed after the list")
		}
	})
}

// A slowNamespace is a transport that delays the requests for the namespace shop.
type slowNamespace struct{ next http.RoundTripper }

func (s slowNamespace) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "/shop/") {
		select {
		case <-time.After(3 * time.Second):
		case <-r.Context().Done():
		}
	}
	return s.next.RoundTrip(r)
}

func TestScrapeAfterUpdateWaitsForAllLists(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		api.Set("services", &corev1.Service{ObjectMeta: newMeta("bank", "db")})
		api.Set("services", &corev1.Service{ObjectMeta: newMeta("shop", "web")})
		e := startExporter(t, api.Config(), podsAndNodes, nil)

		config := api.Config()
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return slowNamespace{next} })
		if err := e.Update(config, Settings{Resources: []string{"services"}, Namespaces: []string{"bank", "shop", "bank"}}); err != nil {
			t.Fatal(err)
		}

		if page := e.scrape("services"); strings.Count(page, "kube_service_info{") != 2 {
			t.Errorf("want two services:\n%s", page)
		}
	})
}

func TestMissingPermissionAffectsOnlyItsResource(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		api.Deny("nodes", http.StatusForbidden)
		api.Deny("namespaces", http.StatusForbidden)
		e := startExporter(t, api.Config(), podsAndNodes, nil)

		e.expect("nodes", "error: list nodes: nodes is forbidden")
		e.expect("pods", `pod="web"`)
		if s := e.status.Load(); !s.IsPrimed || strings.Count(fmt.Sprint(s.Err), "is forbidden") != 2 {
			t.Errorf("status: %+v", s)
		}

		api.Deny("nodes", 0)
		api.Deny("namespaces", 0)
		advanceTime(retryTime)
		e.expect("nodes", `node="n1"`)
		e.expect("pods/shop", `pod="web"`)
	})
}

func TestUnservedResourceIsNoFault(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		api.Deny("nodes", http.StatusNotFound)
		e := startExporter(t, api.Config(), podsAndNodes, nil)
		if s := e.status.Load(); !s.IsPrimed || s.Err != nil {
			t.Errorf("status: %+v", s)
		}

		// An outage does not change the resources of the server.
		for _, isDown := range []bool{false, true} {
			api.SetDown(isDown)
			advanceTime(retryTime)
			if page := e.scrape("nodes"); page != "" {
				t.Errorf("down is %t: %s", isDown, page)
			}
		}

		api.SetDown(false)
		api.Deny("nodes", 0)
		advanceTime(retryTime)
		e.expect("nodes", `node="n1"`)
	})
}

func TestPanicOfGeneratorAffectsOnlyItsMetric(t *testing.T) {
	r := buildResources(Settings{MetricAllowlist: []string{"kube_node_(info|spec_unschedulable)"}})["nodes"]
	r.families[0].GenerateFunc = func(any) *metric.Family { panic("unusual object") }

	var text strings.Builder
	page := Page{r.headers, []*entry{{block: r.encodeSeries(&corev1.Node{}, nil)}}}
	if err := page.WriteText(&text); err != nil || strings.Count(text.String(), "{node=") != 1 {
		t.Errorf("%v:\n%s", err, &text)
	}
}

func TestExpiredWatchGivesNoPartialList(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		addPod(api, "shop", "old")
		config := api.Config()
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return slowNamespace{next} })
		e := startExporter(t, config, podsAndNodes, nil)
		advanceTime(retryTime)
		before := e.scrape("pods/shop")

		api.SetDown(true)
		advanceTime(time.Second)
		api.Delete("pods", "shop", "old")
		addPod(api, "shop", "new")
		api.Expire()
		api.SetDown(false)

		var pages []string
		for range retryTime / time.Second {
			pages = append(pages, e.scrape("pods/shop"))
			advanceTime(time.Second)
		}

		after := strings.NewReplacer(`"old"`, `"new"`, "shopold", "shopnew").Replace(before)
		if got := slices.Compact(pages); !slices.Equal(got, []string{before, after}) {
			t.Errorf("want the old page and then the new one:\n%s", strings.Join(got, "\n"))
		}
	})
}

func TestNodeIsNotPrimedWhileListsProgress(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		for i := range 20 {
			addPod(api, fmt.Sprint("n", i), "web")
		}
		api.Deny("nodes", http.StatusInternalServerError)

		// These lists take as long as those of thousands of namespaces.
		config := api.Config()
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(0.25, 1)
		e := startExporter(t, config, podsAndNodes, nil)
		advanceTime(2 * primeTimeout)
		if e.status.Load().IsPrimed {
			t.Error("primed before the last list")
		}

		advanceTime(20 * primeTimeout)
		if !e.status.Load().IsPrimed {
			t.Error("a failing resource keeps the node from serving the others")
		}
	})
}

func TestShardBeyondMemoryBudgetFailsAsWhole(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		e := startExporter(t, api.Config(), podsAndNodes, nil)
		e.expect("pods/bank", `pod="db"`)
		e.heap.SetLive(memoryLimitBytes)
		e.cfg.Memory.HasRoom(0) // measures the heap

		// Neither a replaced object nor a new list is growth.
		api.Delete("pods", "bank", "db")
		addPod(api, "bank", "db")
		addPod(api, "shop", "new")
		advanceTime(time.Second)
		e.expect("pods/shop", "error: store the series of shop/new: not enough memory")
		api.Expire()
		advanceTime(5 * rejectionBackoff)

		if !e.cfg.Memory.LoadRejections().AreRecent() {
			t.Error("the rejection is not reported")
		}
		e.expect("pods/bank", `pod="db"`)
		e.expect("pods/shop", "not enough memory")
		e.expect("nodes", "error: write the page: not enough memory")

		e.heap.SetLive(0)
		advanceTime(2 * rejectionBackoff)
		e.expect("pods/shop", `pod="new"`)
		e.expect("pods/shop", `pod="web"`)
	})
}

func TestRepeatedLabelsOfAnObjectGiveOneSeries(t *testing.T) {
	r := buildResources(Settings{MetricAllowlist: []string{"kube_node_spec_taint"}})["nodes"]
	node := &corev1.Node{Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: "a"}, {Key: "b"}, {Key: "a"}}}}

	var text strings.Builder
	page := Page{r.headers, []*entry{{block: r.encodeSeries(node, nil)}}}
	if err := page.WriteText(&text); err != nil || strings.Count(text.String(), "{node=") != 2 {
		t.Errorf("%v:\n%s", err, &text)
	}
}
