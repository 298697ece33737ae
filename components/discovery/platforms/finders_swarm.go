package platforms

import (
	"errors"
	"time"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/components/args"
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
func (s *Swarm) SetToDefault() {
	*s = Swarm{Port: 80, RefreshInterval: time.Minute}
	s.HTTP.SetToDefault()
}

// Validate checks the arguments.
func (s *Swarm) Validate() error {
	return errors.Join(dockerclient.CheckHost(s.Host), validateArguments(*s, &s.HTTP))
}

func (s Swarm) buildConfig() (discovery.Config, error) {
	return convertArguments(s, new(moby.DockerSwarmSDConfig), &s.HTTP)
}
