//go:build !linux

// Package cadvisor collects container metrics. It works only on Linux.
package cadvisor

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Settings select the containers and their metrics.
type Settings struct {
	DockerHost                          string
	DockerTLS                           bool
	DockerCert, DockerKey, DockerCA     string
	ContainerdHost, ContainerdNamespace string
	DockerOnly, WithoutRoot, AllLabels  bool
	CgroupPrefixes, Labels, EnvPrefixes []string
	Kinds                               Kinds
	Storage, ResctrlInterval            time.Duration
	PerfEvents                          string
}

// Kinds is a set of cAdvisor's metric kinds, such as cpu and memory.
type Kinds struct{}

// ParseKinds accepts any names.
func ParseKinds(_, _ []string) (Kinds, error) { return Kinds{}, nil }

// Run always returns an error on this platform.
func Run(context.Context, Settings, func(...prometheus.Collector)) error {
	return errors.New("container metrics are available only on Linux")
}
