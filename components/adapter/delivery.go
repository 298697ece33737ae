package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// The code in delivery*.go holds the code shared by the components that deliver to endpoints:
// prometheus.remote_write, pyroscope.write and loki.write. Their arguments and debug information
// are in their adapters.

// A DeliveryEngine queues data and delivers it to endpoints.
type DeliveryEngine interface {
	// Run delivers until ctx is done, and then drains the queues until the drain timeout.
	Run(ctx context.Context) error

	// Opened reports whether accepted data survives a crash.
	Opened() bool

	// Health returns the engine's current error, or nil, and the time when that state began.
	Health() (since time.Time, err error)

	// MatchStored returns whether the engine may send the queues that another component has left in dir.
	MatchStored(dir string) account.Match

	Status() []deliver.Status
	History(endpoint string) []status.Point
}

// NewCluster returns the connection of an engine to its peers, or nil without a cluster.
func NewCluster(env component.Env) *writer.Cluster {
	if env.Reaches == nil {
		return nil
	}

	cluster := &writer.Cluster{
		Self:            env.Self,
		View:            env.View,
		MinInterval:     env.MinInterval,
		Peers:           func() []string { return listPeers(env) },
		Send:            env.SendMessage,
		IsOverloaded:    env.IsOverloaded,
		ListStarved:     env.ListStarved,
		Call:            env.HandOver,
		HandoverTimeout: env.HandOverTimeout,
		Leaving:         env.Leaving,
		OrderTimeout:    env.OrderTimeout,
	}
	if env.SendUpdate != nil {
		cluster.SendUpdate = func(node, queue string, message []byte) { env.SendUpdate(node, env.ID, queue, message) }
	}
	return cluster
}

// listPeers returns the other divvy nodes that take part in the cluster, or are about to.
func listPeers(env component.Env) (names []string) {
	now := time.Now()
	for _, m := range env.View.Load().Members() { // sorted by name
		hasLeft := !m.Until.IsZero() && !m.Until.After(now)
		if m.Name != env.Self && !m.Foreign && !hasLeft {
			names = append(names, m.Name)
		}
	}

	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !env.Reaches(name) })
}

// A clusteredEngine is a DeliveryEngine that cooperates with the engines of other nodes.
type clusteredEngine interface {
	component.MessageReceiver
	component.BacklogReceiver
}

// ReceiveMessage passes a message of another node to the engine.
func (c Delivery) ReceiveMessage(from string, message []byte) {
	if p, ok := c.DeliveryEngine.(clusteredEngine); ok {
		p.ReceiveMessage(from, message)
	}
}

// ReceiveBacklog passes a request of another node to the engine.
func (c Delivery) ReceiveBacklog(ctx context.Context, request []byte) error {
	if p, ok := c.DeliveryEngine.(clusteredEngine); ok {
		return p.ReceiveBacklog(ctx, request)
	}
	return errors.New(c.ID + " does not accept a backlog")
}

// A Delivery implements the optional component interfaces for a DeliveryEngine.
type Delivery struct {
	DeliveryEngine
	ID    string // of the component
	Items string // the unit of the data, such as "samples"
}

var _ component.Deliverer = Delivery{}

// Primed reports whether accepted data survives a crash.
func (c Delivery) Primed() bool { return c.Opened() }

// Health reports the error of the first failing endpoint, if any.
func (c Delivery) Health() component.Health {
	since, err := c.DeliveryEngine.Health()
	if err != nil {
		return component.Health{State: component.Unhealthy, Message: err.Error(), Since: since, Code: condition.FromError(err).Code}
	}

	// A short outage is not unhealthy.
	return component.Health{State: component.Healthy, Message: c.describeDelivery(), Since: since}
}

// describeDelivery returns the health message of an engine without an error.
func (c Delivery) describeDelivery() string {
	endpoints := c.Status()
	for _, s := range endpoints {
		if !s.FailingSince.IsZero() {
			return c.Items + " wait for a retry: " + s.Err
		}
	}

	hasSent := slices.ContainsFunc(endpoints, func(s deliver.Status) bool { return s.Sent+s.HandedOver > 0 })
	if !hasSent {
		return "no " + c.Items + " have been sent yet"
	}
	return c.Items + " are delivered"
}

// Endpoints returns the state of each endpoint: see component.Deliverer.
func (c Delivery) Endpoints() []status.Endpoint {
	var out []status.Endpoint
	for _, s := range c.Status() {
		s.Component = c.ID
		s.LastFailure = s.LastError
		out = append(out, s.Endpoint)
	}
	return out
}

// ListCounts implements component.Accountant. An item counts once for each endpoint, and only on
// the node that holds or delivers it.
func (c Delivery) ListCounts() []accounting.Entry {
	var list []accounting.Entry
	totals := map[accounting.Unit]accounting.Counts{}
	for _, s := range c.Status() {
		all := status.SignalCounts{Unit: c.Items, Sent: s.Sent, Backlog: s.Backlog + s.Apart}
		reason := s.LastError
		for _, code := range slices.Sorted(maps.Keys(s.Dropped)) {
			all.Dropped += s.Dropped[code]
			reason = cmp.Or(reason, s.DropReason(code))
		}
		if accounting.Unit(c.Items) != accounting.Items {
			s.Signals = []status.SignalCounts{all}
		}

		for _, n := range s.Signals {
			e := accounting.Entry{
				Step:   fmt.Sprintf("%s to %s (%s)", n.Unit, s.URL, s.Name),
				Unit:   accounting.Unit(n.Unit),
				Out:    n.Sent,
				Held:   n.Backlog,
				Failed: n.Dropped,
			}
			e.Failure.Error = reason
			e.Failure.Example = s.Failure.Example

			list = append(list, e)
			totals[e.Unit] = totals[e.Unit].Plus(e.Counts)
		}

		if n := s.Removed; n != (status.SignalCounts{}) {
			e := accounting.Entry{
				Step:   c.Items + " to removed endpoints",
				Unit:   accounting.Unit(c.Items),
				Out:    n.Sent,
				Held:   n.Backlog,
				Failed: n.Dropped,
			}
			list = append(list, e)
			totals[e.Unit] = totals[e.Unit].Plus(e.Counts)
		}
	}

	for unit, counts := range totals {
		list = append(list, accounting.Entry{Unit: unit, Counts: counts})
	}
	return list
}

// AddVolume implements component.VolumeSource.
func (c Delivery) AddVolume(b *volume.Builder) {
	if source, ok := c.DeliveryEngine.(component.VolumeSource); ok {
		source.AddVolume(b)
	}
}
