package cadvisor

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/google/cadvisor/container/docker"
	"github.com/google/cadvisor/container/docker/utils"
	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/lib/container"
	"github.com/google/cadvisor/lib/container/common"
	"github.com/google/cadvisor/lib/container/libcontainer"
	"github.com/google/cadvisor/lib/watcher"
	moby "github.com/moby/moby/client"
)

const inspectTimeout = 10 * time.Second

// A storagelessHandler reports a Docker container without its file system usage. cAdvisor's own
// handler fails unless it finds the writable layer, which needs Docker's storage directory or,
// with the containerd image store, the socket of containerd.
type storagelessHandler struct {
	container.ContainerHandler // of the plain cgroup

	stats      *libcontainer.Handler
	reference  v1.ContainerReference
	image      string
	labels     map[string]string
	envs       map[string]string
	created    time.Time
	hasNetwork bool
}

// newStoragelessHandler inspects the container that has the cgroup name.
func newStoragelessHandler(name string, envPrefixes []string, inHostNamespace bool, kinds container.MetricSet) (container.ContainerHandler, error) {
	factories := container.GetReorderedFactoryList(watcher.Raw)
	raw := factories[len(factories)-1]
	if raw.String() != "raw" {
		return nil, errors.New("cgroups are not available")
	}

	client, err := docker.Client()
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), inspectTimeout)
	defer cancel()
	id := utils.ContainerNameToId(name)
	inspected, err := client.ContainerInspect(ctx, id, moby.ContainerInspectOptions{})
	if err != nil {
		return nil, err
	}

	c := inspected.Container
	kinds = common.RemoveNetMetrics(kinds, c.HostConfig.NetworkMode.IsContainer())
	h := &storagelessHandler{
		reference: v1.ContainerReference{
			Id:        id,
			Name:      name,
			Aliases:   []string{strings.TrimPrefix(c.Name, "/"), id},
			Namespace: docker.DockerNamespace,
		},
		image:      c.Config.Image,
		labels:     map[string]string{},
		envs:       selectEnvs(c.Config.Env, envPrefixes),
		hasNetwork: kinds.HasAny(container.AllNetworkMetrics),
	}
	maps.Copy(h.labels, c.Config.Labels)
	if c.RestartCount > 0 {
		h.labels["restartcount"] = strconv.Itoa(c.RestartCount)
	}
	if h.created, err = time.Parse(time.RFC3339Nano, c.Created); err != nil {
		return nil, err
	}

	subsystems, err := libcontainer.GetCgroupSubsystems(kinds)
	if err != nil {
		return nil, err
	}
	cgroup, err := libcontainer.NewCgroupManager(name, common.MakeCgroupPaths(subsystems, name))
	if err != nil {
		return nil, err
	}

	h.stats = libcontainer.NewHandler(cgroup, hostRoot(inHostNamespace), c.State.Pid, kinds)
	h.ContainerHandler, err = raw.NewContainerHandler(name, envPrefixes, inHostNamespace)
	return h, err
}

// selectEnvs returns the variables that have one of the prefixes, with names in lower case.
func selectEnvs(environment, prefixes []string) map[string]string {
	selected := map[string]string{}
	for _, variable := range environment {
		name, value, ok := strings.Cut(variable, "=")
		for _, prefix := range prefixes {
			if ok && prefix != "" && strings.HasPrefix(name, prefix) {
				selected[strings.ToLower(name)] = value
			}
		}
	}
	return selected
}

func (h *storagelessHandler) ContainerReference() (v1.ContainerReference, error) {
	return h.reference, nil
}

func (h *storagelessHandler) GetContainerLabels() map[string]string { return h.labels }

func (h *storagelessHandler) GetStats() (*v1.ContainerStats, error) { return h.stats.GetStats() }

func (h *storagelessHandler) GetSpec() (v1.ContainerSpec, error) {
	spec, err := h.ContainerHandler.GetSpec()
	spec.Image = h.image
	spec.Labels = h.labels
	spec.Envs = h.envs
	spec.CreationTime = h.created
	spec.HasNetwork = h.hasNetwork
	return spec, err
}
