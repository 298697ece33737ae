package daemonset

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestPodsAreDescribedByHostAndState(t *testing.T) {
	f := func(want, text string) {
		t.Helper()
		var pod corev1.Pod
		if err := yaml.Unmarshal([]byte(text), &pod); err != nil {
			t.Fatal(err)
		}

		h := describePod(&pod)
		if got := fmt.Sprintf("%s %s ready=%t failing=%t", h.Name, h.State, h.IsReady, h.IsFailing); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	const (
		running = `spec: {nodeName: a}, status: {phase: Running, conditions: [{type: Ready, status: "True"}]}`
		waiting = `{spec: {nodeName: a}, status: {containerStatuses: [{state: {waiting: {reason: %s}}}]}}`
	)
	f("a Running ready=true failing=false", "{"+running+"}")
	f("a Terminating ready=false failing=false", `{metadata: {deletionTimestamp: "2026-01-01T00:00:00Z"}, `+running+"}")
	f("a ContainerCreating ready=false failing=false", fmt.Sprintf(waiting, "ContainerCreating"))
	f("a CrashLoopBackOff ready=false failing=true", fmt.Sprintf(waiting, "CrashLoopBackOff"))
	f("b Pending ready=false failing=false", `{status: {phase: Pending}, spec: {affinity: {nodeAffinity: {
		requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [b]}]}]}}}}}`)
}

func TestAReadyPodServesItsHost(t *testing.T) {
	got := mergeHosts([]status.Host{
		{Name: "a", Pod: "old"}, {Name: "a", Pod: "new", IsReady: true}, {Name: "a", Pod: "evicted"},
		{Name: "b", Pod: "pending"},
		{Name: "a"}, {Name: "b"}, {Name: "c"},
	})
	if len(got) != 3 || got[0].Pod != "new" || got[1].Pod != "pending" || got[2].Name != "c" {
		t.Errorf("got %+v", got)
	}
}
