// Package lookup finds the addresses that a node needs to join a cluster. It is package
// internal/fleet/lookup, with the providers for clouds built in.
package lookup

import (
	"context"
	"maps"

	core "github.com/divvy-collector/divvy/internal/fleet/lookup"
	"github.com/divvy-collector/divvy/internal/fleet/lookup/clouds"
)

type (
	// Config says where the peers are.
	Config core.Config

	// Self says how a node finds its advertise address.
	Self = core.Self

	// A Resolver looks up DNS records.
	Resolver = core.Resolver

	// A Provider discovers the addresses of machines that are tagged as peers.
	Provider = core.Provider

	// An EndpointsKey names a Service of Kubernetes.
	EndpointsKey = core.EndpointsKey
)

// Validate returns the errors in c.
func (c *Config) Validate() error { return c.addClouds().Validate() }

// Peers returns host:port of each peer.
func (c *Config) Peers(ctx context.Context) ([]string, error) { return c.addClouds().Peers(ctx) }

// NamesService reports whether Join names a Service of Kubernetes.
func (c *Config) NamesService() bool { return (*core.Config)(c).NamesService() }

func (c *Config) addClouds() *core.Config {
	all := core.Config(*c)
	all.Providers = clouds.Providers()
	maps.Copy(all.Providers, c.Providers)
	return &all
}
