// Package hosts covers the parts of a Kubernetes installation that the members of the cluster cannot report
// themselves: hosts on which divvy's DaemonSet has no ready pod, and agents, which are pods outside the cluster.
package hosts

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// startGrace allows for a new host, or for a pod that delivers its queues and whose successor pulls an image.
	startGrace = 5 * time.Minute

	// minObserved allows for the first retries of a failing pod, and for a pod that is just being created.
	minObserved = 30 * time.Second
)

// A Tracker remembers since when hosts have had no ready pod. It is safe for concurrent use.
type Tracker struct {
	mu    sync.Mutex
	hosts []status.Host
	err   error          // why hosts is not current
	gaps  map[string]gap // by host; zero: its pod is ready
}

// A gap is a time without a ready pod. It continues if the pod is replaced.
type gap struct {
	since, observed time.Time
	hasFailed       bool // a crashing pod alternates between states
}

// NewTracker returns a Tracker that knows no hosts yet.
func NewTracker() *Tracker { return &Tracker{err: errors.New("the node has just started")} }

// Update records the current hosts, or the reason why they are not known.
func (t *Tracker) Update(hosts []status.Host, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.hosts, t.err = hosts, err
	if err != nil {
		return
	}

	now := time.Now()
	gaps := map[string]gap{}
	for _, h := range hosts {
		g, isKnown := t.gaps[h.Name]
		switch {
		case h.IsReady:
			g = gap{}
		case !isKnown:
			g = gap{since: fleet.ChooseEarlier(h.Since, now), observed: now}
		case g.since.IsZero():
			g = gap{since: now, observed: now}
		}

		g.hasFailed = g.hasFailed || (h.IsFailing && !h.IsReady)
		gaps[h.Name] = g
	}
	t.gaps = gaps
}

// AddTo adds a condition for each host that has had no ready pod for too long. The other hosts without
// one are only awaited.
func (t *Tracker) AddTo(n *fleet.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.err != nil {
		detail := "it is unknown whether each host has a pod: " + t.err.Error()
		n.Conditions = append(n.Conditions, condition.Condition{Code: condition.Remark, Detail: detail})
		n.Awaited = append(n.Awaited, fleet.AllHosts)
	}

	for _, h := range t.hosts {
		g := t.gaps[h.Name]
		isOverdue := g.hasFailed || time.Since(g.since) >= startGrace

		switch {
		case h.IsReady, h.Name == n.Name: // a pod of the DaemonSet has the name of its host
		case isOverdue && time.Since(g.observed) >= minObserved:
			n.Conditions = append(n.Conditions, describeGap(h, g))
		default:
			n.Awaited = append(n.Awaited, fleet.HostPrefix+h.Name)
		}
	}
}

// describeGap quotes the parts that change while the fault lasts, so that they are no part of its reason.
func describeGap(h status.Host, g gap) condition.Condition {
	detail := fmt.Sprintf("host %s has no running and ready pod of divvy to collect its logs and metrics", h.Name)
	if h.Pod != "" {
		detail += fmt.Sprintf(": %q is %q", h.Pod, h.State)
	}
	return condition.Condition{Code: condition.HostWithoutPod, Endpoint: h.Name, Since: g.since, Detail: detail}
}

// listAgents returns the hosts whose pod is a ready agent.
func (t *Tracker) listAgents() (agents []status.Host, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, h := range t.hosts {
		if h.IsAgent && h.IsReady {
			agents = append(agents, h)
		}
	}
	return agents, t.err
}
