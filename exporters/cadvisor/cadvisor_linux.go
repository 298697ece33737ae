// Package cadvisor collects container metrics with Google's cAdvisor.
//
// cAdvisor keeps its runtimes, their sockets and the rules that identify containers in process-wide
// state. Only one caller of Run therefore collects at a time, and the others wait.
//
// Limitation: the first Run in the process fixes Docker's address.
//
// Limitation: each manager leaks an inotify reader, and the reader of the kernel log never ends.
package cadvisor

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"reflect"
	"strconv"
	"sync"
	"time"

	v2 "github.com/google/cadvisor/info/v2"
	"github.com/google/cadvisor/lib/cache/memory"
	"github.com/google/cadvisor/lib/container"
	"github.com/google/cadvisor/lib/manager"
	"github.com/google/cadvisor/lib/metrics"
	"github.com/google/cadvisor/lib/utils/sysfs"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/clock"
)

// Settings select the containers and their metrics.
type Settings struct {
	DockerHost                          string
	DockerTLS                           bool
	DockerCert, DockerKey, DockerCA     string
	ContainerdHost, ContainerdNamespace string

	DockerOnly     bool
	WithoutRoot    bool     // omit the statistics of the root cgroup
	CgroupPrefixes []string // reported despite DockerOnly
	AllLabels      bool     // export all container labels
	Labels         []string // the container labels to export otherwise
	EnvPrefixes    []string // select the environment variables that become labels

	Kinds           Kinds
	Storage         time.Duration // how long statistics are kept
	PerfEvents      string        // file; empty: none
	ResctrlInterval time.Duration
}

// Kinds is a set of cAdvisor's metric kinds, such as cpu and memory.
type Kinds struct{ set container.MetricSet }

// ParseKinds returns the kinds that are enabled, or, if there are none, all but the disabled.
func ParseKinds(enabled, disabled []string) (Kinds, error) {
	on, err := parseMetricSet(enabled)
	off, disabledErr := parseMetricSet(disabled)
	if len(on) == 0 {
		on = container.AllMetrics.Difference(off)
	}
	return Kinds{on}, errors.Join(err, disabledErr)
}

func parseMetricSet(names []string) (container.MetricSet, error) {
	out := container.MetricSet{}
	for _, name := range names {
		kind := container.MetricKind(name)
		if !container.AllMetrics.Has(kind) {
			return nil, fmt.Errorf("there are no metrics %q: use some of %s", name, container.AllMetrics)
		}
		out[kind] = struct{}{}
	}
	return out, nil
}

// maxStatsAge is an age that statistics never reach, since each container is polled at least every
// two minutes. A scrape therefore waits only for the first statistics of a new container.
var maxStatsAge = time.Hour

// runLock is held by the call of Run that is collecting.
var runLock = make(chan struct{}, 1)

// Run collects until ctx is done. It calls ready once, with the collectors, when the containers
// are known. A manager uses only the runtimes that are available at its start, so Run replaces it
// when another runtime becomes available.
func Run(ctx context.Context, s Settings, ready func(...prometheus.Collector)) error {
	select {
	case runLock <- struct{}{}:
		defer func() { <-runLock }()
	case <-ctx.Done():
		return nil
	}

	if err := errors.Join(registerPlugins(), s.setFlags()); err != nil {
		return err
	}
	conn, err := routeContainerd(s.ContainerdHost, s.ContainerdNamespace)
	if err != nil {
		return err
	}
	defer conn.Close()

	if s.Kinds.set.Has(container.OOMMetrics) {
		followKernelLog()
	}

	var p provider
	missing := selectFailing(ctx, []probe{probeDocker, probeContainerd, probeCRIO})
	for ctx.Err() == nil {
		m, err := s.startManager()
		if err != nil {
			return err
		}
		if p.current.Swap(&m) == nil {
			ready(s.newCollectors(&p)...)
		}

		missing = waitForRuntime(ctx, missing)
		if err := stopManager(m); err != nil {
			return err
		}
	}
	return nil
}

// startManager returns a manager that has found the existing containers.
func (s Settings) startManager() (manager.Manager, error) {
	prefixes := s.CgroupPrefixes
	if len(prefixes) == 0 {
		prefixes = []string{""} // selects all cgroups, or none with DockerOnly
	}

	m, err := manager.New(memory.New(s.Storage, nil), sysfs.NewRealSysFs(), manager.HousekeepingConfigFlags, s.Kinds.set,
		prefixes, s.EnvPrefixes, s.PerfEvents, s.ResctrlInterval)
	if err != nil {
		return nil, fmt.Errorf("inspect the machine: %w", err)
	}

	if err := m.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("find containers: %w", err), stopManager(m))
	}
	return m, nil
}

func (s Settings) newCollectors(p *provider) []prometheus.Collector {
	labels := metrics.DefaultContainerLabels
	if !s.AllLabels {
		labels = metrics.BaseContainerLabels(s.Labels)
	}

	options := v2.RequestOptions{IdType: v2.TypeName, Count: 1, Recursive: true, MaxAge: &maxStatsAge}
	return []prometheus.Collector{
		metrics.NewPrometheusMachineCollector(p, s.Kinds.set),
		metrics.NewPrometheusCollector(p, labels, s.Kinds.set, clock.RealClock{}, options),
	}
}

// setFlags sets cAdvisor's process-wide flags.
func (s Settings) setFlags() error {
	var errs []error
	for name, value := range map[string]string{
		"docker":                    s.DockerHost,
		"docker-tls":                strconv.FormatBool(s.DockerTLS),
		"docker-tls-cert":           s.DockerCert,
		"docker-tls-key":            s.DockerKey,
		"docker-tls-ca":             s.DockerCA,
		"containerd":                s.ContainerdHost,
		"containerd-namespace":      s.ContainerdNamespace,
		"docker_only":               strconv.FormatBool(s.DockerOnly),
		"disable_root_cgroup_stats": strconv.FormatBool(s.WithoutRoot),
	} {
		errs = append(errs, flag.Set(name, value))
	}
	return errors.Join(errs...)
}

// stopManager stops a manager and the goroutine that polls each container, which would otherwise
// run until that container is removed.
func stopManager(m manager.Manager) error {
	defer container.ClearContainerHandlerFactories()
	err := m.Stop()

	table := exposeField(m, "containers").Addr().Interface()
	containers := exposeField(table, "m").Addr().Interface().(*sync.Map)

	stopped := map[any]bool{} // a container may have several names
	for _, c := range containers.Range {
		if !stopped[c] {
			stopped[c] = true
			err = errors.Join(err, c.(interface{ Stop() error }).Stop())
		}
	}
	return err
}

// exposeField returns an unexported field of the struct that p points to, as a settable value.
func exposeField(p any, name string) reflect.Value {
	field := reflect.ValueOf(p).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
