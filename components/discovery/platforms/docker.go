package platforms

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/discovery"
	"github.com/divvy-collector/divvy/discovery/docker"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// dockerSDArguments are the arguments of discovery.docker: a target for each port and network of a
// running container.
type dockerSDArguments struct {
	Host string          `alloy:"host,attr"`          // unix:///var/run/docker.sock, or a URL
	HTTP args.HTTPClient `alloy:",squash"`            // for http:// and https:// only
	Port int             `alloy:"port,attr,optional"` // for containers that expose no port

	// HostNetworkingHost is the address of containers that use host networking.
	HostNetworkingHost string `alloy:"host_networking_host,attr,optional"`

	// MatchFirstNetwork makes targets for one network of a container, not for each.
	MatchFirstNetwork bool `alloy:"match_first_network,attr,optional"`

	// RefreshInterval is how often containers are listed; also when one starts or stops.
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`

	Filters []dockerFilter `alloy:"filter,block,optional"`
}

// dockerFilter is a filter block, which the daemon applies: see "docker ps --filter".
type dockerFilter struct {
	Name   string   `alloy:"name,attr"`
	Values []string `alloy:"values,attr"` // one of them must match
}

// SetToDefault sets the documented defaults.
func (a *dockerSDArguments) SetToDefault() {
	*a = dockerSDArguments{
		Port:               80,
		HostNetworkingHost: "localhost",
		MatchFirstNetwork:  true,
		RefreshInterval:    time.Minute,
	}
	a.HTTP.SetToDefault()
}

// Validate returns all argument errors, joined.
func (a *dockerSDArguments) Validate() error {
	errs := []error{
		dockerclient.CheckHost(a.Host),
		adapter.CheckPositive("refresh_interval", a.RefreshInterval),
		a.HTTP.Validate(),
	}
	if a.Port <= 0 || a.Port > 65535 {
		errs = append(errs, fmt.Errorf("port must be from 1 to 65535, not %d", a.Port))
	}
	return errors.Join(errs...)
}

func (a dockerSDArguments) buildConfig() sd.Config {
	c := &moby.DockerSDConfig{
		HTTPClientConfig:   a.HTTP.Prometheus(),
		Host:               a.Host,
		Port:               a.Port,
		HostNetworkingHost: a.HostNetworkingHost,
		RefreshInterval:    model.Duration(a.RefreshInterval),
		MatchFirstNetwork:  a.MatchFirstNetwork,
	}
	for _, f := range a.Filters {
		c.Filters = append(c.Filters, moby.Filter{Name: f.Name, Values: f.Values})
	}
	return docker.Config{DockerSDConfig: c}
}

// A dockerFinder is a finder whose health message includes a remedy if the daemon denies access.
type dockerFinder struct {
	*discovery.Finder[dockerSDArguments]
}

func newDiscoveryDocker(env component.Env, a dockerSDArguments) (component.Instance[dockerSDArguments], error) {
	f, err := discovery.BuildFinder(env, a, dockerSDArguments.buildConfig, nil)
	if err != nil {
		return nil, err
	}
	return dockerFinder{f}, nil
}

// Health reports the problems that prevent the discovery of all targets.
func (f dockerFinder) Health() component.Health {
	h := f.Finder.Health()
	h.Message = dockerclient.Explain(h.Message)
	return h
}
