package e2e

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A node of e2e/ckit, which runs Alloy's cluster library, participates. Each log has one reader,
// and divvy does not read that node's share.
func TestKubernetesLogsAreSharedWithAlloysNodes(t *testing.T) {
	t.Parallel()
	s := newPodLogSetup(t, 40, "a", "b")
	s.node("a").setSecret(openGossip)
	s.node("b").setSecret(openGossip)
	s.node("a").start()
	s.start("a", "b")
	foreign := startCkit(t, s.host+":22400", "z", s.addrs...)
	s.waitUntil(30*time.Second, "all nodes take part", func() bool {
		return slices.Contains(s.node("a").listParticipants(), "z") && slices.Contains(s.node("b").listParticipants(), "z")
	})
	s.wait(10 * time.Second) // ckit's changes have no effective time
	var keys strings.Builder
	for _, p := range s.pods {
		own := p.Labels()
		own["pod"] = own["__meta_kubernetes_pod_name"]
		fmt.Fprintf(&keys, "%x\n", uint64(owner.PartKey(labels.FromMap(own), []string{ // Alloy's, in this order
			"__meta_kubernetes_namespace", "__meta_kubernetes_pod_container_name", "__meta_kubernetes_pod_name", "__meta_kubernetes_pod_uid", "pod",
		})))
	}
	resp, err := http.Post("http://"+foreign+"/owners", "", strings.NewReader(keys.String()))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	owners := strings.Fields(string(text))
	want := map[string]int{}
	for i, p := range s.pods {
		p.Write("stdout", "settled")
		if owners[i] != "z" {
			want[p.Labels()["__meta_kubernetes_pod_name"]] = 1
		}
	}
	t.Logf("of %d logs z has %d", len(s.pods), len(s.pods)-len(want))
	if len(want) == 0 || len(want) == len(s.pods) {
		t.Error("z owns all logs or none")
	}
	s.waitUntil(20*time.Second, "divvy's share arrives", func() bool { return len(s.receiver.Lines()) >= len(want) })
	s.wait(3 * time.Second) // for duplicates
	got := map[string]int{}
	for _, l := range s.receiver.Lines() {
		_, name, _ := strings.Cut(l.Labels, `pod="`)
		name, _, _ = strings.Cut(name, `"`)
		got[name]++
	}
	for _, p := range s.pods {
		if name := p.Labels()["__meta_kubernetes_pod_name"]; got[name] != want[name] {
			t.Errorf("%s: %d lines came; want %d", name, got[name], want[name])
		}
	}
}
