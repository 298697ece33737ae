package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"
)

// leadTime is the time from the announcement of a change in the cluster to its effect.
const leadTime = 5 * time.Second

func TestRolloutsMissAndDoubleNothing(t *testing.T) {
	runBesideScaling(t)
	f := func(name string, controller values) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := installReleased(t, "rollout-"+name, controller)

			r.upgrade(images.current)
			r.setOutage(true)
			r.rollBack(images.released)
			r.upgrade(images.current)
			r.changeConfig("during_outage")

			r.setOutage(false)
			r.changeConfig("after_outage")
			r.checkCounts(crash{})
			if t.Failed() {
				return
			}

			// The pod has a backlog when it is killed.
			r.setOutage(true)
			r.waitForScrapes(2)
			c := r.killContainer()

			r.setOutage(false)
			r.checkCounts(c)
		})
	}
	f("daemonset", daemonSet)
	f("deployment", deployment)
}

// installReleased installs the latest release. Its pods work alone for up to 30 seconds, so the
// targets and writers appear only when the pods have formed a cluster.
func installReleased(t *testing.T, name string, controller values) *release {
	t.Helper()
	apps := newFixture(t, name+"-apps")
	r := newRelease(t, name, apps, countedPartsOnly, controller, values{"image.tag": images.released})
	targets := r.addTargets(smallTargets)

	r.install()
	r.waitForStableCluster()

	r.listTargets(targets, smallTargets.targets)
	r.sources = append(r.sources, apps.startApps(workers...)...)
	r.waitForScrapes(2)
	return r
}

// waitForStableCluster waits until the cluster has been complete for the lead time.
func (r *release) waitForStableCluster() {
	r.t.Helper()
	since := time.Now()
	r.waitUntil(startTimeout, "the cluster is stable", func() error {
		if err := r.checkCluster(); err != nil {
			since = time.Now()
			return err
		}
		if age := time.Since(since); age < leadTime {
			return fmt.Errorf("it has been complete for %s", age)
		}
		return nil
	})
}

// addedConfig scrapes nothing, but is one more sender for the writer of the counted scrapes.
const addedConfig = `
prometheus.scrape %q {
	targets    = []
	forward_to = [prometheus.remote_write.default.receiver]
}
`

// changeConfig adds a component, and checks that every pod applies it without a restart.
func (r *release) changeConfig(label string) {
	r.t.Helper()
	before := r.listIncarnations()
	r.values["extraConfig"] = r.values["extraConfig"].(string) + fmt.Sprintf(addedConfig, label)
	r.apply("upgrade")

	// The kubelet updates the files of a ConfigMap within a minute or two, or when the pod changes.
	r.kubectl("annotate", "pods", "--selector=app.kubernetes.io/name=divvy", "--overwrite", "divvy-test/config="+label)
	r.waitUntil(2*time.Minute, "every pod has the new component", func() error {
		for _, p := range r.pods() {
			metrics, err := p.readMetrics()
			if err != nil {
				return err
			}
			if !bytes.Contains(metrics, []byte(`"prometheus.scrape.`+label+`"`)) {
				return fmt.Errorf("%s has no metrics of it", p.Metadata.Name)
			}
		}
		return nil
	})
	r.logStep("the configuration %s is applied", label)

	if after := r.listIncarnations(); !slices.Equal(before, after) {
		r.t.Errorf("the new configuration replaced the containers %v with %v", before, after)
	}
}

func (r *release) listIncarnations() (list []string) {
	r.t.Helper()
	for _, p := range r.pods() {
		list = append(list, p.incarnation())
	}
	return list
}
