package kubestate

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/kubeobjects"
	"github.com/divvy-collector/divvy/testkit/kubetest"
)

var (
	pods       = flag.Int("pods", 10_000, "number of running pods")
	namespaces = flag.Int("namespaces", 100, "number of their namespaces")
)

const (
	interval        = 30 * time.Second
	maxStartTime    = 5 * time.Minute
	windowIntervals = 4
	churnInterval   = time.Second / 2 // between two replaced pods
	heapReadings    = 5

	// minSeriesPerPod and sampleTolerance verify that all set-ups do the same work.
	minSeriesPerPod = 35
	sampleTolerance = 0.05
)

// account is used by all set-ups. Unlike the administrator, it is subject to flow control.
const account = `
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: default, name: state}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: state}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, namespace: default, name: state}]
`

func BenchmarkKubeState(b *testing.B) {
	api := kubetest.Start(b)
	layout := kubeobjects.Layout{Namespaces: *namespaces, Hosts: 100, Pods: *pods}
	layout.Create(b.Context(), api)
	api.Apply(account)
	kubeconfig := api.Kubeconfig(api.Token("default", "state"))

	peers := startPeers(b, kubeconfig)
	single := startDivvy(b, kubeconfig, 1)
	cluster := startDivvy(b, kubeconfig, 5)
	setups := []*setup{peers, single, cluster}

	// The window begins after the lists and two complete rounds of scrapes.
	isStarting := func(s *setup) bool { return s.receiver.Report().Samples < int64(2*minSeriesPerPod*layout.Pods) }
	for start := time.Now(); slices.ContainsFunc(setups, isStarting); {
		if time.Since(start) > maxStartTime {
			b.Fatalf("a set-up has not delivered all series within %s", maxStartTime)
		}
		replacePods(b, api, layout, interval)
	}

	for _, s := range setups {
		s.startWindow()
	}
	replacePods(b, api, layout, windowIntervals*interval)
	for _, s := range setups {
		s.endWindow()
	}

	// A reading forces a garbage collection, which must not count as CPU time.
	for range heapReadings {
		for _, s := range setups {
			s.readHeaps()
		}
		replacePods(b, api, layout, interval/heapReadings)
	}

	printTable(setups)
	for _, s := range setups {
		deviation := math.Abs(float64(s.samples)/float64(peers.samples) - 1)
		if deviation > sampleTolerance || s.samples < int64(*pods*minSeriesPerPod*windowIntervals) {
			b.Errorf("%s: %d samples were delivered, and %d by vmagent", s.processes[0].name, s.samples, peers.samples)
		}
	}
}

// replacePods deletes random pods and creates them again, with new UIDs, for the given time.
func replacePods(b *testing.B, api *kubetest.Server, layout kubeobjects.Layout, d time.Duration) {
	random := rand.New(rand.NewPCG(1, uint64(d)))
	ticks := time.Tick(churnInterval)
	end := time.After(d)

	for {
		select {
		case <-end:
			return
		case <-ticks:
		}

		n := random.IntN(layout.Pods)
		pod := layout.MakePodMeta(n)
		api.DeletePod(pod.Namespace, pod.Name)
		must(b, layout.CreatePod(b.Context(), api, n))
	}
}

func printTable(setups []*setup) {
	fmt.Println("| process | CPU time | live heap | anonymous memory |\n|---|--:|--:|--:|")
	for _, s := range setups {
		for _, p := range s.processes {
			median := slices.Sorted(slices.Values(p.heapBytes))[heapReadings/2]
			fmt.Printf("| %s | %.1f s | %.0f MB | %.0f MB |\n", p.name,
				p.after.CPUSeconds-p.before.CPUSeconds, median/1e6, float64(p.after.MemoryBytes)/1e6)
		}
	}

	for _, s := range setups {
		fmt.Printf("set-up of %s: %d samples per interval\n", s.processes[0].name, s.samples/windowIntervals)
	}
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
