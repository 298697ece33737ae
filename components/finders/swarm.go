package finders

import (
	"errors"
	"time"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/local/dockerd"
)

// Swarm finds services, tasks or nodes of Docker Swarm.
type Swarm struct {
	Host            string          `alloy:"host,attr"`
	Role            string          `alloy:"role,attr"` // services, tasks or nodes
	Port            int             `alloy:"port,attr,optional"`
	Filters         []filter        `alloy:"filter,block,optional" yaml:"filters"`
	RefreshInterval time.Duration   `alloy:"refresh_interval,attr,optional"`
	HTTP            args.HTTPClient `alloy:",squash"`
}

// filter is a block filter, which the server applies.
type filter struct {
	Name   string   `alloy:"name,attr"`
	Values []string `alloy:"values,attr"` // one of them must match
}

// SetToDefault sets the documented defaults.
func (a *Swarm) SetToDefault() {
	*a = Swarm{Port: 80, RefreshInterval: time.Minute}
	a.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (a *Swarm) Validate() error {
	return errors.Join(dockerd.CheckHost(a.Host), validateArguments(*a, &a.HTTP))
}

func (a Swarm) buildConfig() (discovery.Config, error) {
	return convertArguments(a, new(moby.DockerSwarmSDConfig), &a.HTTP)
}
