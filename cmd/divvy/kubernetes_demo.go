//go:build demo

package main

import (
	"context"
	"log/slog"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/fleet/lookup"
)

// A zoneWatcher of the demo build, which has no client for Kubernetes, knows only the flags.
type zoneWatcher struct{ location owner.Location }

func (m *clusterMember) newTopology() *zoneWatcher {
	node := &m.cfg.Node
	return &zoneWatcher{owner.Location{Zone: node.Zone, Host: node.Host}}
}

// Location returns the zone and the host of this node.
func (w *zoneWatcher) Location() owner.Location { return w.location }

// IsSettled reports that the location is final.
func (*zoneWatcher) IsSettled() bool { return true }

// IsDeleted reports that no host is known to be deleted.
func (*zoneWatcher) IsDeleted(owner.Key) bool { return false }

// Problem returns nil.
func (*zoneWatcher) Problem() error { return nil }

// Run returns at once.
func (*zoneWatcher) Run(context.Context) {}

func peerProviders() map[string]lookup.Provider { return nil }

func useEndpoints(*lookup.Config) {}

func redirectKubernetesLog(*slog.Logger) {}
