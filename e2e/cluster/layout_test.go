package cluster

import "testing"

func TestLayoutChangesDuringAnOutageLoseNothing(t *testing.T) {
	runBesideScaling(t)
	apps := newFixture(t, "layout-apps")
	r := newRelease(t, "layout", apps, countedPartsOnly, values{"largeCluster.resources.limits.memory": "512Mi"})
	targets := r.addTargets(smallTargets)

	r.install()
	r.listTargets(targets, smallTargets.targets)
	r.sources = append(r.sources, apps.startApps(workers...)...)
	r.waitForScrapes(2)

	r.setOutage(true)
	r.values["largeCluster.enabled"] = true
	r.apply("upgrade")
	for _, workload := range []string{"deployment/divvy", "daemonset/divvy"} {
		r.kubectl("rollout", "status", workload, "--timeout", startTimeout.String())
	}
	r.waitForScrapes(2)

	r.values["largeCluster.enabled"] = false
	r.apply("upgrade")
	r.waitForRollout()

	r.setOutage(false)
	r.checkCounts(crash{})
}
