package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// heapLimit is so small that the first pods cannot hold all of largeTargets. A pod has room for
	// about 400,000 series.
	heapLimit = "64MiB"

	minReplicas = 2
	maxReplicas = 10

	// rejectionTimeout is the promised time from a rise in load to the end of rejections.
	rejectionTimeout = 5 * time.Minute

	// scaleDownTimeout covers the three minutes for which the signal keeps its value after a join,
	// and 90 seconds for each pod that is then removed.
	scaleDownTimeout = 10 * time.Minute
)

// largeTargets is the peak load.
var largeTargets = targetSet{targets: 160, series: 7000, interval: 15 * time.Second}

func TestReplicasFollowTheLoad(t *testing.T) {
	requireCluster(t)
	t.Parallel()

	settings := values{
		"controller.replicas":           minReplicas,
		"resources.requests.memory":     "128Mi",
		"resources.limits.memory":       "128Mi",
		"extraEnv":                      []object{{"name": "GOMEMLIMIT", "value": heapLimit}},
		"metrics.annotatedPods.enabled": false,
		"logs.url":                      "",
	}
	r := newRelease(t, "scale", newFixture(t, "scale-apps"), countedPartsOnly, deployment, settings)
	targets := r.addTargets(largeTargets)
	low, high := largeTargets.targets/4, largeTargets.targets
	r.listTargets(targets, low)
	r.install()

	a := &autoscaler{release: r, replicas: minReplicas}
	a.runUntil(rejectionTimeout, "the low load is accepted", func() error { return a.checkSettled(low) })
	before := a.replicas

	rise := time.Now()
	r.listTargets(targets, high)
	a.runUntil(rejectionTimeout, "rejections have ended", func() error { return a.checkSettled(high) })
	settled := time.Now()
	peak := a.replicas

	rejections := listRejections(r.readReceived(), rise)
	r.logStep("%d rejections ended within %s, with %d replicas", len(rejections), settled.Sub(rise), peak)
	if len(rejections) == 0 || peak <= before {
		t.Fatalf("the load must cause rejections, and need more than %d replicas", before)
	}

	// The signal falls with a margin, so it may end one above its first value.
	r.listTargets(targets, low)
	a.runUntil(scaleDownTimeout, "the added pods are removed", func() error {
		if a.replicas >= peak || a.replicas > before+1 {
			return fmt.Errorf("the signal is %+v", a.signal)
		}
		return r.checkCluster()
	})

	// The remaining pods scrape the targets of the removed ones.
	r.waitForCluster()
	r.checkAcceptedScrapesArrive(low)
	r.reportProblems("late rejections", listRejections(r.readReceived(), settled))
}

// A scaleSignal is the response of /api/v0/fleet/scale.
type scaleSignal struct {
	Needed, Nodes int
	Reason        string
}

// An autoscaler sets the replicas of a release to its signal, as KEDA does.
type autoscaler struct {
	*release
	replicas int
	signal   scaleSignal // the latest one
}

// runUntil follows the signal until check succeeds.
func (a *autoscaler) runUntil(timeout time.Duration, condition string, check func() error) {
	a.t.Helper()
	a.waitUntil(timeout, condition, func() error {
		if err := a.followSignal(); err != nil {
			return err
		}
		return check()
	})
	a.logStep("%s", condition)
}

// followSignal reads the signal from any ready pod, as a Service would. After an error, the
// replicas stay as they are.
func (a *autoscaler) followSignal() error {
	a.t.Helper()
	pods := slices.DeleteFunc(a.pods(), func(p pod) bool { return !p.isReady() })
	if len(pods) == 0 {
		return errors.New("no pod is ready")
	}

	p := pods[rand.IntN(len(pods))]
	if err := api.get(p.proxyPath(divvyPort, "/api/v0/fleet/scale"), &a.signal); err != nil {
		return err
	}

	wanted := min(max(a.signal.Needed, minReplicas), maxReplicas)
	if wanted != a.replicas {
		a.logStep("scaling from %d to %d, because %s reports %+v", a.replicas, wanted, p.Metadata.Name, a.signal)
		a.kubectl("scale", a.controller(), fmt.Sprintf("--replicas=%d", wanted))
		a.replicas = wanted
	}
	return nil
}

// checkSettled returns an error unless the cluster has the size that it needs, and the last two
// scrapes of n targets have succeeded.
func (a *autoscaler) checkSettled(n int) error {
	if a.signal.Needed != a.signal.Nodes {
		return fmt.Errorf("the signal is %+v", a.signal)
	}

	if up := countTargetsUp(a.readReceived(), time.Now().Add(-2*largeTargets.interval)); up < n {
		return fmt.Errorf("%d of %d targets are up, and the signal is %+v", up, n, a.signal)
	}
	return nil
}

// countTargetsUp counts the targets whose last two scrapes have succeeded, the last after a time.
func countTargetsUp(got counts.Received, since time.Time) (n int) {
	for _, samples := range got.Up {
		if len(samples) < 2 {
			continue
		}

		previous, last := samples[len(samples)-2], samples[len(samples)-1]
		if previous.Value == 1 && last.Value == 1 && last.Time.After(since) {
			n++
		}
	}
	return n
}

// isRejection reports whether a sample of up is 0. The targets themselves never fail.
func isRejection(up counts.Sample) bool { return !up.Stale && up.Value == 0 }

func listRejections(got counts.Received, since time.Time) (list []string) {
	for target, samples := range got.Up {
		for _, s := range samples {
			if isRejection(s) && s.Time.After(since) {
				list = append(list, formatTime(s.Time)+" "+target)
			}
		}
	}
	return list
}

// checkAcceptedScrapesArrive waits until n targets are up again. Then it checks that every earlier
// scrape has arrived, unless divvy has reported its rejection with up 0.
func (r *release) checkAcceptedScrapesArrive(n int) {
	r.t.Helper()
	produced := r.readProduction(r.sources)
	next := time.Now().Add(largeTargets.interval)

	var got counts.Received
	r.waitUntil(deliveryTimeout, "the targets are up", func() error {
		got = r.readReceived()
		if up := countTargetsUp(got, next); up < n {
			return fmt.Errorf("%d of %d are", up, n)
		}
		return nil
	})

	r.checkDelivery(produced, func(target string, s testbed.Scrape) bool {
		return slices.ContainsFunc(got.Up[target], func(up counts.Sample) bool {
			return isRejection(up) && s.Time.Sub(up.Time).Abs() < largeTargets.interval/2
		})
	})
}
