// Package cadvisor tells about containers with Google's cAdvisor.
//
// It was made for one program: which runtimes there are, where their sockets are and how
// containers are told apart is global to the process. So one caller of Run collects at a
// time, and others wait.
//
// Limitation: Docker's address is that of the first Run in the process.
// Limitation: each Run leaves a reader of the kernel's log and one of inotify behind.
package cadvisor

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/google/cadvisor/cache/memory"
	"github.com/google/cadvisor/container"
	"github.com/google/cadvisor/container/containerd"
	"github.com/google/cadvisor/container/crio"
	"github.com/google/cadvisor/container/docker"
	"github.com/google/cadvisor/container/systemd"
	"github.com/google/cadvisor/fs"
	v2 "github.com/google/cadvisor/info/v2"
	"github.com/google/cadvisor/manager"
	"github.com/google/cadvisor/metrics"
	"github.com/google/cadvisor/utils/sysfs"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/clock"
)

// Settings say what is told, and about which containers.
type Settings struct {
	DockerHost                          string
	DockerTLS                           bool
	DockerCert, DockerKey, DockerCA     string
	ContainerdHost, ContainerdNamespace string

	DockerOnly     bool
	WithoutRoot    bool     // leave out the figures of the whole machine
	CgroupPrefixes []string // told about in spite of DockerOnly
	AllLabels      bool     // labels of containers become labels
	Labels         []string // otherwise these
	EnvPrefixes    []string // variables of containers that become labels

	Kinds           Kinds
	Storage         time.Duration // how long figures are kept
	PerfEvents      string        // file; empty: none
	ResctrlInterval time.Duration
}

// Kinds are kinds of metrics.
type Kinds struct{ set container.MetricSet }

// ParseKinds returns the kinds that are enabled, or, if there are none, all but the disabled.
func ParseKinds(enabled, disabled []string) (Kinds, error) {
	on, err := parse(enabled)
	off, wrong := parse(disabled)
	if len(on) == 0 {
		on = container.AllMetrics.Difference(off)
	}
	return Kinds{on}, errors.Join(err, wrong)
}

func parse(names []string) (container.MetricSet, error) {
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

// never is an age that no figures reach, since a container is looked at every two minutes at
// least. So a scrape waits for the first figures of a new container, and for no others.
var never = time.Hour

// one is held by who collects.
var one = make(chan struct{}, 1)

// plugins has the container runtimes by name.
var plugins = map[string]container.Plugin{
	"containerd": guardedPlugin{containerd.NewPlugin()},
	"crio":       guardedPlugin{crio.NewPlugin()},
	"docker":     guardedPlugin{dockerIfThere{docker.NewPlugin()}},
	"systemd":    systemd.NewPlugin(),
}

// register registers the plugins once.
var register = sync.OnceValue(func() (err error) {
	for name, p := range plugins {
		err = errors.Join(err, container.RegisterPlugin(name, p))
	}
	return err
})

// dockerIfThere does not wait five seconds for a Docker that this machine does not have.
type dockerIfThere struct{ container.Plugin }

// InitializeFSContext tells where Docker keeps its files.
func (d dockerIfThere) InitializeFSContext(c *fs.Context) error {
	if socket, ok := strings.CutPrefix(*docker.ArgDockerEndpoint, "unix://"); ok {
		if _, err := os.Stat(socket); err != nil {
			return nil
		}
	}
	return d.Plugin.InitializeFSContext(c)
}

// Run collects until ctx is done. It calls ready with what tells about the containers once
// that is known.
func Run(ctx context.Context, s Settings, ready func(...prometheus.Collector)) error {
	select {
	case one <- struct{}{}:
		defer func() { <-one }()
	case <-ctx.Done():
		return nil
	}
	if err := errors.Join(register(), s.setFlags()); err != nil {
		return err
	}
	if s.DockerOnly && len(s.CgroupPrefixes) == 0 {
		s.CgroupPrefixes = []string{""} // cAdvisor reads the first element, and takes "" for none
	}
	m, err := manager.New(memory.New(s.Storage, nil), sysfs.NewRealSysFs(), manager.HousekeepingConfigFlags, s.Kinds.set,
		http.DefaultClient, s.CgroupPrefixes, s.EnvPrefixes, s.PerfEvents, s.ResctrlInterval)
	if err != nil {
		return fmt.Errorf("look at the machine: %w", err)
	}
	defer container.ClearContainerHandlerFactories()
	if err := m.Start(); err != nil {
		return errors.Join(fmt.Errorf("look for containers: %w", err), stop(m))
	}
	labels := metrics.DefaultContainerLabels
	if !s.AllLabels {
		labels = metrics.BaseContainerLabels(s.Labels)
	}
	ready(metrics.NewPrometheusMachineCollector(m, s.Kinds.set),
		metrics.NewPrometheusCollector(m, labels, s.Kinds.set, clock.RealClock{}, v2.RequestOptions{IdType: v2.TypeName, Count: 1, Recursive: true, MaxAge: &never}))
	<-ctx.Done()
	return stop(m)
}

// setFlags sets what cAdvisor takes as flags of its program.
func (s Settings) setFlags() error {
	var errs []error
	for name, value := range map[string]string{
		"docker": s.DockerHost, "docker-tls": strconv.FormatBool(s.DockerTLS), "docker-tls-cert": s.DockerCert, "docker-tls-key": s.DockerKey,
		"docker-tls-ca": s.DockerCA, "containerd": s.ContainerdHost, "containerd-namespace": s.ContainerdNamespace,
		"docker_only": strconv.FormatBool(s.DockerOnly), "disable_root_cgroup_stats": strconv.FormatBool(s.WithoutRoot),
	} {
		errs = append(errs, flag.Set(name, value))
	}
	return errors.Join(errs...)
}

// stop ends a manager, and what it leaves running: each container is looked at by a
// goroutine that only the removal of that container would end.
func stop(m manager.Manager) error {
	err := m.Stop()
	field := reflect.ValueOf(m).Elem().FieldByName("containers")
	containers := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
	stopped := map[any]bool{} // a container may be there under several names
	for _, key := range containers.MapKeys() {
		c := containers.MapIndex(key).Interface().(interface{ Stop() error })
		if !stopped[c] {
			stopped[c] = true
			err = errors.Join(err, c.Stop())
		}
	}
	return err
}
