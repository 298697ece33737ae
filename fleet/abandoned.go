package fleet

import (
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// listAbandonedProblems returns a problem for each abandoned queue. It has no counts, because it may stand
// for several nodes, and no Component, because that is either missing or not at fault.
func listAbandonedProblems(queues []status.AbandonedQueue) (list []NodeProblem) {
	for _, q := range queues {
		fault := fmt.Sprintf("a queue of %s with undelivered %s is abandoned: ", q.Component, q.Unit)
		list = append(list, newNodeProblem(Problem{
			Code:     condition.QueueAbandoned,
			Endpoint: q.Component + " " + q.Endpoint,
			Since:    q.Since,
			Text:     fault + describeRemedies(q),
			Cause:    fault + q.Remedy,
		}))
	}
	return list
}

// describeRemedies says how to deliver a queue, and how to discard it.
func describeRemedies(q status.AbandonedQueue) string {
	return fmt.Sprintf("%s, or delete %s in the storage path", q.Remedy, strings.Join(q.Paths, " and "))
}

// listAbandonedBacklogs returns the abandoned queues of all nodes.
func listAbandonedBacklogs(nodes []Node, now time.Time) (list []Backlog) {
	for i := range nodes {
		for _, q := range nodes[i].Abandoned {
			list = append(list, Backlog{
				Node:      nodes[i].Name,
				State:     BacklogAbandoned,
				Component: q.Component,
				Endpoint:  q.Endpoint,
				Unit:      q.Unit,
				Items:     q.Items,
				Bytes:     q.Bytes,
				Lag:       now.Sub(ChooseEarlier(q.Oldest, now)),
				Remedy:    describeRemedies(q),
			})
		}
	}
	return list
}
