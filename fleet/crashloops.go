package fleet

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// A node reports its own crash loop only while it runs, and only if its disk or a peer's has recorded the earlier
// processes. Its peers see the deaths in any case. The thresholds are those of package quarantine.
const (
	minCrashes      = 3
	crashLoopPeriod = 30 * time.Minute
	maxCrashPause   = 10 * time.Minute // twice the longest backoff of Kubernetes
)

// addCrashLoops adds the nodes that keep crashing, and do not report that, to the problems of absent nodes.
func addCrashLoops(absences []Problem, f *Status) []Problem {
	crashes := f.listCrashes()
	for _, name := range slices.Sorted(maps.Keys(crashes)) {
		times := slices.SortedFunc(maps.Values(crashes[name]), time.Time.Compare)
		isLoop := len(times) >= minCrashes && f.At.Sub(times[len(times)-1]) < maxCrashPause
		if !isLoop || f.isRemoved(name) {
			continue
		}

		count := fmt.Sprintf("has died %d times since %s", len(times), humanize.TimeInUTC(times[0]))
		if i := slices.IndexFunc(absences, func(p Problem) bool { return p.Endpoint == name && p.Code == condition.NodeGone }); i >= 0 {
			absences[i].Text += "; it " + count
			absences[i].Cause += "; it keeps crashing"
			continue
		}

		p := newAbsenceProblem(condition.CrashLoop, name, times[0])
		p.Cause = "the process keeps crashing or being killed: see the log of the previous one, and its memory limit"
		p.Text = fmt.Sprintf("node %s %s: %s", name, count, p.Cause)
		absences = append(absences, p)
	}
	return absences
}

// listCrashes returns the times of recent deaths, by node and instance. A process that was only paused or cut off
// may seem to die many times, but is one instance.
func (f *Status) listCrashes() map[string]map[string]time.Time {
	crashes := map[string]map[string]time.Time{}
	for i := range f.Nodes {
		for _, e := range f.Nodes[i].Events {
			if e.Kind != EventDied || e.Instance == "" || f.At.Sub(e.At) >= crashLoopPeriod {
				continue
			}

			if crashes[e.Node] == nil {
				crashes[e.Node] = map[string]time.Time{}
			}
			crashes[e.Node][e.Instance] = e.At
		}
	}

	isOwnReport := func(c condition.Condition) bool { return c.Code == condition.CrashLoop }
	for i := range f.Nodes {
		n := &f.Nodes[i]
		delete(crashes[n.Name], n.Instance)
		if slices.ContainsFunc(n.Conditions, isOwnReport) {
			delete(crashes, n.Name)
		}
	}
	return crashes
}
