package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// This file regroups the conditions of this node's components by their causes.

// mergeDiskFaults replaces the conditions that a failing disk causes by one for the node.
func mergeDiskFaults(list []condition.Condition, queues []status.Endpoint) []condition.Condition {
	var disk condition.Condition
	for _, q := range queues {
		disk = cmp.Or(disk, q.DiskFault)
		disk.Since = chooseEarlier(disk.Since, q.DiskFault.Since)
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

// splitLogFaults replaces the condition of a component that cannot read some logs by one for each log.
func (l *logReporter) splitLogFaults(list []condition.Condition) []condition.Condition {
	failing := l.listFailing()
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
func (l *logReporter) listFailing() (list []condition.Condition) {
	l.mu.Lock()
	defer l.mu.Unlock()

	starts := map[string]time.Time{}
	for _, s := range l.listSources() {
		if s.Err == "" {
			break // the worst come first
		}

		starts[s.Name] = cmp.Or(l.failingSince[s.Name], l.cfg.Now())
		list = append(list, condition.Condition{
			Code:      condition.ComponentUnhealthy,
			Component: s.Component,
			Endpoint:  s.Name,
			Since:     starts[s.Name],
			Detail:    formatCause("cannot read " + s.Name + ": " + s.Err),
		})
	}

	l.failingSince = starts
	return list
}
