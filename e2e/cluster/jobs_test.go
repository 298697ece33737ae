package cluster

import (
	"fmt"
	"testing"
)

func TestShortJobsLoseNoLine(t *testing.T) {
	runBesideScaling(t)
	const (
		jobs        = 100
		linesPerJob = 50
		jobsAtOnce  = 6
	)

	apps := newFixture(t, "jobs-apps")
	limited := values{"metrics.url": "", "resources.limits.cpu": "100m", "resources.requests.cpu": "100m"}
	readers := []*release{
		newRelease(t, "jobs-files", apps, countedPartsOnly, limited, daemonSet),
		newRelease(t, "jobs-api", apps, countedPartsOnly, limited, deployment),
	}

	var writers []workload
	for i, node := range workers {
		writers = append(writers, newWriter(fmt.Sprintf("writer-%d", i), node))
	}
	pods := apps.startServers(writers...)
	installTogether(readers...)

	// The Jobs start when the logs of every node are being read.
	for _, r := range readers {
		r.checkDelivery(production{lines: apps.readProduction(pods).lines}, excuseNothing)
	}

	written := production{lines: map[string]int{}}
	for i := range jobs {
		name := fmt.Sprintf("job-%03d", i)
		apps.waitForJobs(jobsAtOnce - 1)
		apps.createJob(name, linesPerJob)
		written.lines[name] = linesPerJob

		if i%20 == 0 {
			apps.logStep("%s is created", name)
		}
	}
	apps.waitForJobs(0)

	for _, r := range readers {
		r.logStep("%s checks the lines of %d Jobs", r.namespace, jobs)
		got := r.checkDelivery(written, excuseNothing)
		r.reportProblems("doubled lines", findDoubledLines(got, crash{}))
	}
}
