package targets

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestManyErrorsDoNotHideAJob(t *testing.T) {
	list := []outage{{Job: "b", Cause: "x"}}
	for i := range 2 * maxDownGroups {
		list = append(list, outage{Job: "a", Cause: strconv.Itoa(i)})
	}

	got := map[string]int{}
	for _, g := range groupOutages(list, nil, nil) {
		got[g.Job] += g.Count
	}
	if got["a"] != 2*maxDownGroups || got["b"] != 1 {
		t.Errorf("got %v", got)
	}
}

func TestDownPodsNameTheirHosts(t *testing.T) {
	down := []outage{{Key: 1, Job: "agent", Cause: "refused"}, {Key: 2, Job: "agent", Cause: "refused"}}
	groups := groupOutages(down, nil, map[rowKey]string{{key: 1}: "n7", {key: 2}: "n3"})

	if got := judgeNode(fleet.Node{Name: "a", Down: groups}); len(got) != 1 || !strings.HasSuffix(got[0].Cause, "; on host n3, n7") {
		t.Errorf("got %+v", got)
	}
}

func TestPodThatStartsOrStopsIsNoProblemYet(t *testing.T) {
	const ended = "(no longer discovered)"

	// f judges a target on host whose scrapes have failed for some time.
	f := func(host, cause string, failed time.Duration, want fleet.State, wantAwaited string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			origin := labels.FromStrings("__meta_kubernetes_pod_node_name", host)
			local := NewLocal(Config{
				Self: "a",
				View: cell.New(owner.View{}),
				List: func() []status.Target {
					return []status.Target{{Component: "pods", Job: "j", Key: 1, Health: status.Down, Cause: cause, At: time.Now()}}
				},
				Origins: func(string, func(owner.Key) bool) map[owner.Key]telemetry.Labels {
					if host == ended {
						return map[owner.Key]telemetry.Labels{}
					}
					return map[owner.Key]telemetry.Labels{1: origin}
				},
			})

			local.AddTo(&fleet.Node{})
			time.Sleep(failed)
			n := fleet.Node{Name: "a", Config: fleet.Configuration{Hash: "1"}}
			local.AddTo(&n)

			s := fleet.Status{Nodes: []fleet.Node{n}}
			s.Judge()
			listed := len(s.Problems) + len(s.NoteDetails)
			if s.State != want || listed != 1 || strings.Join(n.Awaited, " ") != wantAwaited {
				t.Errorf("%q for %s: got %+v, %q, %q, and awaited %q", cause, failed, s.Assessment, s.Verdict, s.Notes, n.Awaited)
			}
		})
	}

	f("n1", "connection refused", 0, fleet.StateUnknown, "pods")
	f("n1", "connection refused", 59*time.Second, fleet.StateUnknown, "pods")
	f("n1", "server returned HTTP status 503 Service Unavailable", 0, fleet.StateUnknown, "pods")
	f(ended, "connection refused", 0, fleet.StateUnknown, "pods")
	f(ended, "connection refused", time.Minute, fleet.StateFaulty, "")
	f("n1", "connection refused", time.Minute, fleet.StateFaulty, "")
	f("n1", "server returned HTTP status 404 Not Found", 0, fleet.StateFaulty, "")
	f("", "connection refused", 0, fleet.StateFaulty, "")
}

func TestStartingPodDoesNotHideOneThatStaysDown(t *testing.T) {
	now := time.Now()
	lasting := outage{Key: 1, Job: "j", Cause: "connection refused", Since: now.Add(-time.Hour), At: now}
	starting := outage{Key: 2, Job: "j", Cause: "connection refused", Since: now, At: now, isInGrace: true}
	hosts := map[rowKey]string{{key: 1}: "n1", {key: 2}: "n1"}

	f := func(groups ...fleet.DownGroup) {
		t.Helper()
		if got := judgeNode(fleet.Node{Name: "a", Down: groups}); len(got) != 1 || got[0].Count != 2 {
			t.Errorf("got %+v", got)
		}
	}

	f(groupOutages([]outage{lasting, starting}, nil, hosts)...)
	f(groupOutages([]outage{starting, lasting}, nil, hosts)...)
	f(groupOutages([]outage{lasting}, nil, hosts)[0], groupOutages([]outage{starting}, nil, hosts)[0])
}

func TestPodIsRecognisedInEachRole(t *testing.T) {
	f := func(want string, pairs ...string) {
		t.Helper()
		for i := 0; i < len(pairs); i += 2 {
			pairs[i] = "__meta_kubernetes_" + pairs[i]
		}
		if got := findPodHost(labels.FromStrings(pairs...)); got != want {
			t.Errorf("%q: got %q, want %q", pairs, got, want)
		}
	}

	f("n1", "pod_node_name", "n1")
	f("n1", "endpointslice_address_target_kind", "Pod", "endpointslice_endpoint_node_name", "n1")
	f("n1", "endpointslice_address_target_kind", "Pod", "pod_node_name", "n1")
	f("n1", "endpoint_address_target_kind", "Pod", "endpoint_node_name", "n1")
	f("", "endpointslice_address_target_kind", "Node", "endpointslice_endpoint_node_name", "n1")
	f("", "node_name", "n1")
}

// judgeNode returns the problems of a fleet that has only n.
func judgeNode(n fleet.Node) []fleet.Problem {
	f := fleet.Status{Nodes: []fleet.Node{n}}
	f.Judge()
	return f.Problems
}

func TestApplicationOutlivesItsPods(t *testing.T) {
	for _, pod := range []string{"cart-api-5d8f7c6b9-x2x7k", "cart-api-0", "cart-api-q9zzt"} {
		if got := nameApp(labels.FromStrings("__meta_kubernetes_namespace", "eu", "__meta_kubernetes_pod_name", pod)); got != "eu/cart-api" {
			t.Errorf("%s belongs to %s", pod, got)
		}
	}
}
