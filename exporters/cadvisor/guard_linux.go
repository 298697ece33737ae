package cadvisor

import (
	"github.com/google/cadvisor/container"
	"github.com/google/cadvisor/fs"
	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/watcher"

	"github.com/divvy-collector/divvy/internal/supervise"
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
			f = guardedFactory{f}
		}
		container.RegisterContainerHandlerFactory(f, []watcher.ContainerWatchSource{watcher.Raw})
	}
	return w, err
}

// A guardedFactory returns a panic as the error for one container. The factories dereference
// optional fields of a runtime's responses, in goroutines that the manager starts.
type guardedFactory struct {
	container.ContainerHandlerFactory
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
		if err == nil && inHostNamespace {
			h = addApplicationMetrics(h, "/")
		} else if err == nil {
			h = addApplicationMetrics(h, "/rootfs")
		}
		return err
	})
	return h, err
}
