// Package zookeeper discovers the services that Nerve and Finagle register in ZooKeeper.
//
// It produces the targets of Prometheus' discoverer, which cannot be given a connection that
// validates responses. A Client reads single nodes through the same kind of connection.
package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	promzk "github.com/prometheus/prometheus/discovery/zookeeper"

	"github.com/divvy-collector/divvy/internal/base/backoff"
)

// A Discoverer watches paths of one ZooKeeper ensemble. It connects only while it runs.
type Discoverer struct {
	servers []string
	paths   []string
	timeout time.Duration
	parse   memberParser
	log     *slog.Logger
	dial    DialFunc
}

// NewDiscoverer returns the Discoverer for a configuration of Nerve or serversets, and nil for
// any other.
func NewDiscoverer(config discovery.Config, log *slog.Logger) *Discoverer {
	d := &Discoverer{log: log, dial: new(net.Dialer).DialContext}
	switch c := config.(type) {
	case *promzk.NerveSDConfig:
		d.servers, d.paths, d.timeout, d.parse = c.Servers, c.Paths, time.Duration(c.Timeout), parseNerveMember
	case *promzk.ServersetSDConfig:
		d.servers, d.paths, d.timeout, d.parse = c.Servers, c.Paths, time.Duration(c.Timeout), parseServersetMember
	default:
		return nil
	}
	return d
}

// retryInterval is the longest time between sessions, and between checks of a missing path.
const retryInterval = 10 * time.Second

// Run sends all targets as one group after every change. The last group stays valid while
// ZooKeeper cannot be reached.
func (d *Discoverer) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	retry := backoff.Backoff{Min: time.Second, Max: retryInterval}
	for {
		err := d.watchPaths(ctx, func(group *targetgroup.Group) {
			retry.Reset()
			select {
			case updates <- []*targetgroup.Group{group}:
			case <-ctx.Done():
			}
		})
		if ctx.Err() != nil {
			return
		}
		// The provider recognises a failed attempt by this Prometheus message.
		d.log.Error("Unable to refresh target groups", "err", err)
		if !retry.Wait(ctx) {
			return
		}
	}
}

// watchPaths opens a session, reads all paths and follows their changes until the session fails.
func (d *Discoverer) watchPaths(ctx context.Context, send func(*targetgroup.Group)) error {
	s, err := openSession(ctx, d.servers, d.timeout, d.dial)
	if err != nil {
		return err
	}
	defer s.close()
	t := newTree(s.conn, d.parse)
	for {
		var recheck <-chan time.Time
		for _, path := range d.paths {
			if err := t.addNode(path); err != nil {
				return s.addCause(err)
			}
			if !t.hasNode(path) {
				d.log.Error("cannot read from ZooKeeper", "err", fmt.Errorf("the path %s does not exist in ZooKeeper", path))
				recheck = time.After(retryInterval)
			}
		}
		send(&targetgroup.Group{Source: "zookeeper", Targets: t.listTargets()})
		select {
		case <-recheck:
		case <-s.changed:
		case <-s.ended:
			return s.addCause(errors.New("the connection has ended"))
		}
		for _, event := range s.takeEvents() {
			if err := t.applyEvent(event); err != nil {
				return s.addCause(err)
			}
		}
	}
}
