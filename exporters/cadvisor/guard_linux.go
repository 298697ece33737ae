package cadvisor

import (
	"errors"

	"github.com/google/cadvisor/container/docker"
	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/lib/container"
	"github.com/google/cadvisor/lib/fs"
	"github.com/google/cadvisor/lib/watcher"
	"k8s.io/klog/v2"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A guardedPlugin registers its factory as a guardedFactory.
type guardedPlugin struct{ container.Plugin }

// Register registers all factories again, because a plugin adds its own to cAdvisor's global list.
// The manager calls it before it starts goroutines. All factories are for the source Raw.
func (p guardedPlugin) Register(machine v1.MachineInfoFactory, files fs.FsInfo, kinds container.MetricSet) (w watcher.ContainerWatcher, err error) {
	err = supervise.Catch(func() error {
		w, err = p.Plugin.Register(machine, files, kinds)
		return err
	})

	factories := container.GetReorderedFactoryList(watcher.Raw)
	container.ClearContainerHandlerFactories()
	for _, f := range factories {
		if _, ok := f.(guardedFactory); !ok {
			f = guardedFactory{f, kinds}
		}
		container.RegisterContainerHandlerFactory(f, []watcher.ContainerWatchSource{watcher.Raw})
	}
	return w, err
}

// A guardedFactory returns a panic as the error for one container. The factories dereference
// optional fields of a runtime's responses, in goroutines that the manager starts.
type guardedFactory struct {
	container.ContainerHandlerFactory
	kinds container.MetricSet
}

func (f guardedFactory) CanHandleAndAccept(name string) (handle, accept bool, err error) {
	err = supervise.Catch(func() error {
		handle, accept, err = f.ContainerHandlerFactory.CanHandleAndAccept(name)
		return err
	})
	return handle, accept, err
}

func (f guardedFactory) NewContainerHandler(name string, envPrefixes []string, inHostNamespace bool) (h container.ContainerHandler, err error) {
	err = supervise.Catch(func() error {
		h, err = f.ContainerHandlerFactory.NewContainerHandler(name, envPrefixes, inHostNamespace)
		if cause := err; cause != nil && f.String() == docker.DockerNamespace {
			if h, err = newStoragelessHandler(name, envPrefixes, inHostNamespace, f.kinds); err != nil {
				return errors.Join(cause, err)
			}
			klog.Warningf("container %s is reported without file system usage: %v", name, cause)
		}

		if err == nil {
			h = addApplicationMetrics(h, hostRoot(inHostNamespace))
		}
		return err
	})
	return h, err
}

// hostRoot returns the directory at which cAdvisor expects the root of the machine.
func hostRoot(inHostNamespace bool) string {
	if inHostNamespace {
		return "/"
	}
	return "/rootfs"
}
