// Package sdguard builds Prometheus' discoverers so that absent fields in a response do not crash
// the process, a slow server does not delay its shutdown, and credentials stay with their server.
package sdguard

import (
	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// NewDiscoverer replaces config.NewDiscoverer.
func NewDiscoverer(config sd.Config, options sd.DiscovererOptions) (sd.Discoverer, error) {
	if d := newLazyZooKeeper(config, options.Logger); d != nil {
		return Detach(d), nil
	}

	d, err := config.NewDiscoverer(options)
	if err != nil {
		return nil, err
	}

	guardRedirects(config, d)
	InstallForClouds(d)
	InstallForConsul(d)
	InstallForDocker(d, options.Logger)
	return Detach(d), nil
}

// Detach returns a discoverer that does not wait long for d to return.
func Detach(d sd.Discoverer) sd.Discoverer {
	if packer, ok := d.(targetlist.Discoverer); ok {
		return detachedPacker{detached{d}, packer}
	}
	return detached{d}
}
