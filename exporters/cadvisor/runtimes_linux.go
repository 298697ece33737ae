package cadvisor

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	version "github.com/containerd/containerd/api/services/version/v1"
	"github.com/google/cadvisor/container/docker"
	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/lib/container"
	"github.com/google/cadvisor/lib/container/containerd"
	"github.com/google/cadvisor/lib/container/crio"
	"github.com/google/cadvisor/lib/container/systemd"
	"github.com/google/cadvisor/lib/fs"
	"github.com/google/cadvisor/lib/fs/btrfs"
	"github.com/google/cadvisor/lib/fs/nfs"
	"github.com/google/cadvisor/lib/fs/overlay"
	"github.com/google/cadvisor/lib/fs/tmpfs"
	"github.com/google/cadvisor/lib/fs/vfs"
	"github.com/google/cadvisor/lib/fs/zfs"
	"github.com/google/cadvisor/lib/manager"
	"github.com/google/cadvisor/lib/watcher"
	"github.com/google/cadvisor/perf"
	moby "github.com/moby/moby/client"
	"google.golang.org/protobuf/types/known/emptypb"
)

const probeInterval = 2 * time.Second // also the timeout of a probe

// plugins has the container runtimes by name.
var plugins = map[string]container.Plugin{
	"containerd": guardedPlugin{containerd.NewPlugin()},
	"crio":       guardedPlugin{optionalCRIO{crio.NewPlugin()}},
	"docker":     guardedPlugin{optionalDocker{docker.NewPlugin()}},
	"systemd":    systemd.NewPlugin(),
}

// fileSystems has the types of file systems by name. cAdvisor reports no usage for other types.
var fileSystems = map[string]fs.FsPlugin{
	"btrfs":   btrfs.NewPlugin(),
	"nfs":     nfs.NewPlugin(),
	"overlay": overlay.NewPlugin(),
	"tmpfs":   tmpfs.NewPlugin(),
	"vfs":     vfs.NewPlugin(),
	"zfs":     zfs.NewPlugin(),
}

// registerPlugins registers the plugins once.
var registerPlugins = sync.OnceValue(func() (err error) {
	manager.PerfManagerFactory = perf.NewManager

	for name, p := range fileSystems {
		err = errors.Join(err, fs.RegisterPlugin(name, p))
	}
	for name, p := range plugins {
		err = errors.Join(err, container.RegisterPlugin(name, p))
	}
	return err
})

// An optionalDocker does not wait five seconds for a socket that does not exist.
type optionalDocker struct{ container.Plugin }

// InitializeFSContext adds Docker's storage directory to c.
func (d optionalDocker) InitializeFSContext(c *fs.Context) error {
	if socket, ok := strings.CutPrefix(*docker.ArgDockerEndpoint, "unix://"); ok {
		if _, err := os.Stat(socket); err != nil {
			return nil
		}
	}
	return d.Plugin.InitializeFSContext(c)
}

// An optionalCRIO connects only to a socket that exists.
type optionalCRIO struct{ container.Plugin }

func (c optionalCRIO) Register(machine v1.MachineInfoFactory, files fs.FsInfo, kinds container.MetricSet) (watcher.ContainerWatcher, error) {
	if _, err := os.Stat(crio.CrioSocket); err != nil {
		return nil, err
	}
	return c.Plugin.Register(machine, files, kinds)
}

// A probe returns nil if its runtime is available.
type probe func(context.Context) error

func probeDocker(ctx context.Context) error {
	client, err := docker.Client()
	if err == nil {
		_, err = client.Ping(ctx, moby.PingOptions{})
	}
	return err
}

func probeContainerd(ctx context.Context) error {
	_, err := version.NewVersionClient(&router).Version(ctx, new(emptypb.Empty))
	return err
}

func probeCRIO(ctx context.Context) error {
	if _, err := os.Stat(crio.CrioSocket); err != nil {
		return err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", crio.CrioSocket)
	if err != nil {
		return err
	}
	return conn.Close()
}

// selectFailing returns the probes whose runtimes are unavailable.
func selectFailing(ctx context.Context, probes []probe) []probe {
	return slices.DeleteFunc(slices.Clone(probes), func(p probe) bool {
		ctx, cancel := context.WithTimeout(ctx, probeInterval)
		defer cancel()
		return p(ctx) == nil
	})
}

// waitForRuntime blocks until one of the probes succeeds or ctx is done, and returns the others.
func waitForRuntime(ctx context.Context, probes []probe) []probe {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return probes
		case <-ticker.C:
			if failing := selectFailing(ctx, probes); len(failing) < len(probes) {
				return failing
			}
		}
	}
}
