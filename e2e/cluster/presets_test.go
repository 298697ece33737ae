package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
)

// This test is not parallel, because it stops a node.
func TestPresetShowsFailures(t *testing.T) {
	requireCluster(t)
	apps := newFixture(t, "preset-apps")

	// The workload fails without arguments.
	failing := workload{node: workers[0]}.podSpec()
	job := object{"backoffLimit": 0, "template": object{"spec": failing}}
	apps.must(api.post(apps.jobsPath(), object{"metadata": object{"name": "fails"}, "spec": job}))
	failing["restartPolicy"] = "Always"
	apps.must(api.post(podsPath(apps.namespace), object{"metadata": object{"name": "crashes"}, "spec": failing}))

	r := newRelease(t, "preset", apps, countedPartsOnly, values{"preset": "minimal"})
	r.install()
	r.waitForState("kube_job_failed", `job_name="fails"`, `condition="true"`)
	r.waitForState("kube_pod_container_status_waiting_reason", `pod="crashes"`, `reason="CrashLoopBackOff"`)

	lostNode := workers[2]
	defer func() {
		r.must(runHook(*startCommand, lostNode))
		r.kubectl("wait", "node/"+lostNode, "--for=condition=Ready", "--timeout", startTimeout.String())
	}()
	r.must(runHook(*stopCommand, lostNode))
	r.waitForState("kube_node_status_condition", fmt.Sprintf("node=%q", lostNode), `condition="Ready"`, `status="unknown"`)
}

// waitForState waits until a series of kube-state-metrics with the labels has the value 1.
func (r *release) waitForState(metric string, labels ...string) {
	r.t.Helper()
	labels = append(labels, `job="kube-state-metrics"`)

	r.waitUntil(startTimeout, fmt.Sprint(metric, labels, " is 1"), func() error {
		for series, sample := range r.readLatest(metric, time.Time{}) {
			isMissing := func(label string) bool { return !strings.Contains(series, label) }
			if sample.Value == 1 && !slices.ContainsFunc(labels, isMissing) {
				return nil
			}
		}
		return errors.New("there is no such series")
	})
	r.logStep("%s%s is 1", metric, labels)
}

// readLatest returns the last sample of each series of a metric that is current and newer than since.
func (r *release) readLatest(metric string, since time.Time) (latest map[string]counts.Sample) {
	r.t.Helper()
	r.must(api.get(r.receiver.proxyPath(counts.Port, "/latest?metric="+metric), &latest))

	maps.DeleteFunc(latest, func(_ string, s counts.Sample) bool { return s.Stale || s.Time.Before(since) })
	return latest
}

func TestUpgradeOfTheChartRenamesNoSeries(t *testing.T) {
	runBesideScaling(t)
	apps := newFixture(t, "chart-apps")
	apps.startApps(workers[0])

	// A scrape of the API server is expensive.
	const interval = 15 * time.Second
	r := newRelease(t, "chart", apps, values{"metrics.scrapeInterval": interval.String(), "image.tag": images.released})
	r.chart = *releasedChartPath
	r.install()
	before := r.listStableSeries(interval)

	r.chart = *chartPath
	r.upgrade(images.current)
	if after := r.listStableSeries(interval); !slices.Equal(before, after) {
		t.Errorf("the series before the upgrade:\n%s\nafter it:\n%s", strings.Join(before, "\n"), strings.Join(after, "\n"))
	}
}

// listStableSeries waits for new scrapes, and returns the series of up and of one metric of each
// part. Their labels do not depend on the pods of divvy.
func (r *release) listStableSeries(interval time.Duration) (all []string) {
	r.t.Helper()
	since := time.Now()

	// The second interval covers discovery and delivery.
	r.waitUntil(startTimeout, "every target has been scraped", func() error {
		if len(r.readLatest("up", since.Add(2*interval))) == 0 {
			return errors.New("there is no recent sample")
		}
		return nil
	})

	for _, metric := range []string{"up", "kubernetes_build_info", "machine_cpu_cores", "node_uname_info", "testbed_scrapes_total"} {
		latest := r.readLatest(metric, since)
		if len(latest) == 0 {
			r.t.Fatalf("%s has no series", metric)
		}
		all = append(all, slices.Sorted(maps.Keys(latest))...)
	}
	return all
}
