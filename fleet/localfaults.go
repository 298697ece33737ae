package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// This file regroups the conditions of this node's components by their causes.

// mergeDiskFaults replaces the conditions that a failing disk causes by one for the node.
func mergeDiskFaults(list []condition.Condition, queues []status.Endpoint) []condition.Condition {
	var disk condition.Condition
	for _, q := range queues {
		disk = cmp.Or(disk, q.DiskFault)
		disk.Since = ChooseEarlier(disk.Since, q.DiskFault.Since)
	}
	if disk.Code == "" {
		return list
	}

	isEffect := func(c condition.Condition) bool {
		return c.Code == condition.DiskFailing || c.Code == condition.StorageFailing
	}
	return append(slices.DeleteFunc(list, isEffect), disk)
}

// maxFailingLogs is the number of a node's logs up to which each is a problem of its own.
const maxFailingLogs = 200

// A logFaultTracker records since when logs cannot be read. It is safe for concurrent use.
type logFaultTracker struct {
	mu           sync.Mutex
	failingSince map[string]time.Time // by name
}

// splitLogFaults replaces the condition of a component that cannot read some logs by one for each log.
func (l *logFaultTracker) splitLogFaults(list []condition.Condition, sources []status.Source, now time.Time) []condition.Condition {
	failing := l.listFailing(sources, now)
	if len(failing) > maxFailingLogs {
		return list
	}

	var split []condition.Condition
	for _, c := range list {
		logs := slices.DeleteFunc(slices.Clone(failing), func(log condition.Condition) bool {
			isListed := func(other condition.Condition) bool { return other.Endpoint == log.Endpoint }
			return log.Component != c.Component || slices.ContainsFunc(list, isListed)
		})

		isAboutLogs := c.Code == condition.ComponentUnhealthy && c.Extent != condition.Extent{}
		if isAboutLogs && len(logs) > 0 {
			split = append(split, logs...)
		} else {
			split = append(split, c)
		}
	}
	return split
}

// listFailing returns a condition for each log that cannot be read. It starts with the first call that finds it.
func (l *logFaultTracker) listFailing(sources []status.Source, now time.Time) (list []condition.Condition) {
	l.mu.Lock()
	defer l.mu.Unlock()

	starts := map[string]time.Time{}
	for _, s := range sources {
		if s.Err == "" {
			break // the worst come first
		}

		starts[s.Name] = cmp.Or(l.failingSince[s.Name], now)
		list = append(list, condition.Condition{
			Code:      condition.ComponentUnhealthy,
			Component: s.Component,
			Endpoint:  s.Name,
			Since:     starts[s.Name],
			Detail:    FormatCause("cannot read " + s.Name + ": " + s.Err),
		})
	}

	l.failingSince = starts
	return list
}

// maxReadLag is the read lag that counts as a problem. It gives a node time to catch up after it
// starts.
const maxReadLag = time.Minute

// listReadLagProblems describes the components that are behind in reading logs. sources must be
// sorted with the worst first.
func listReadLagProblems(sources []status.Source, now time.Time) (list []NodeProblem) {
	worst := map[string]*status.Source{}
	late := map[string]int{}
	var order []string
	for i := range sources {
		s := &sources[i]
		if s.Lag < maxReadLag || s.Err != "" { // the component's health reports the error
			continue
		}

		late[s.Component]++
		if worst[s.Component] == nil {
			worst[s.Component] = s
			order = append(order, s.Component)
		}
	}

	for _, id := range order {
		text := fmt.Sprintf("%s is %s behind in reading %s", id, worst[id].Lag.Round(time.Second), worst[id].Name)
		if n := late[id] - 1; n > 0 {
			text += fmt.Sprintf(" and %s", humanize.CountOf(n, "other"))
		}
		list = append(list, newReadLagProblem(id, text, late[id], now.Add(-worst[id].Lag)))
	}
	return list
}
