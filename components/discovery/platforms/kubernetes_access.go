package platforms

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	sd "github.com/prometheus/prometheus/discovery"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/discovery"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/targets"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A kubernetesFinder is a finder that reports access errors. The discoverer does not expose errors
// of its watches, so the finder sends the same list requests itself, each limited to one object,
// and derives its health from the responses.
type kubernetesFinder struct {
	*discovery.Finder[kubernetesSDArguments]

	log    *slog.Logger
	access *cell.Cell[kubernetesAccess]
	state  component.Condition

	sharing *cell.Cell[owner.SharingStatus]
}

// kubernetesAccess holds the list requests that must be permitted, and the client that sends them.
type kubernetesAccess struct {
	client kubernetes.Interface
	lists  []kube.Question

	api      kube.Config
	isShared bool
}

// formatResources returns the distinct names of the watched resources.
func (a kubernetesAccess) formatResources() string {
	var out []string
	for _, q := range a.lists {
		if !slices.Contains(out, q.Resource) {
			out = append(out, q.Resource)
		}
	}
	return strings.Join(out, ", ")
}

const (
	accessCheckInterval = time.Minute
	accessRetryInterval = 10 * time.Second // after a failed check
	accessTimeout       = 10 * time.Second // for one list
)

// newDiscoveryKubernetes builds the component. Requests start with Run.
func newDiscoveryKubernetes(env component.Env, a kubernetesSDArguments) (component.Instance[kubernetesSDArguments], error) {
	access, err := newKubernetesAccess(a)
	if err != nil {
		return nil, err
	}

	k := &kubernetesFinder{log: env.Log, access: cell.New(access), sharing: cell.New(owner.SharingStatus{})}
	k.state.Set(component.Healthy, "not connected yet")

	sharing := &targets.Sharing{Node: env.Sharing, Report: k.sharing.Set}
	source := func(a kubernetesSDArguments) sd.Config { return a.buildConfig(sharing) }
	if k.Finder, err = discovery.BuildFinder(env, a, source, k.accessError); err != nil {
		return nil, err
	}
	return k, nil
}

// newKubernetesAccess returns an error if a file of the client is unusable.
func newKubernetesAccess(a kubernetesSDArguments) (kubernetesAccess, error) {
	c, err := kube.New(a.Client.Kube())
	if err != nil {
		return kubernetesAccess{}, err
	}

	namespaces := a.Namespaces.Names
	if a.Namespaces.Own {
		own, err := kube.OwnNamespace()
		if err != nil {
			return kubernetesAccess{}, err
		}
		namespaces = append(namespaces[:len(namespaces):len(namespaces)], own)
	}

	return kubernetesAccess{
		client:   c,
		lists:    a.buildListRequests(namespaces),
		api:      a.Client.Kube(),
		isShared: a.SharesDiscovery(),
	}, nil
}

// buildListRequests returns a request for each resource that the discoverer watches in each
// namespace. An empty list means all namespaces.
func (a kubernetesSDArguments) buildListRequests(namespaces []string) []kube.Question {
	var out []kube.Question
	add := func(role, resource, namespace string) {
		q := kube.Question{Verb: "list", Resource: resource, Namespace: namespace}
		for _, s := range a.Selectors {
			if s.Role == role {
				q.Label = s.Label
				q.Field = s.Field
			}
		}
		out = append(out, q)
	}

	if a.Role == "node" {
		add("node", "nodes", "")
		return out
	}

	if len(namespaces) == 0 {
		namespaces = []string{""}
	}
	for _, namespace := range namespaces {
		for _, role := range watchedRoles(a.Role) {
			add(role, role+pluralSuffix(role), namespace)
		}
	}

	if roles := watchedRoles(a.Role); a.Attach.Node && roles[len(roles)-1] == "pod" {
		add("node", "nodes", "")
	}
	if a.Attach.Namespace {
		add("", "namespaces", "")
	}
	return out
}

// watchedRoles lists the roles whose objects make up the targets of a role that
// has namespaces; pod comes last.
func watchedRoles(role string) []string {
	if role == "endpoints" || role == "endpointslice" {
		return []string{role, "service", "pod"}
	}
	return []string{role}
}

// pluralSuffix returns the suffix that turns a role into its resource name.
func pluralSuffix(role string) string {
	switch role {
	case "endpoints":
		return ""
	case "ingress":
		return "es"
	}
	return "s"
}

// Run runs the discoverer and the access checks until ctx is done.
func (k *kubernetesFinder) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { k.watchAccess(ctx) })
	return k.Finder.Run(ctx)
}

// Update replaces the discoverer and the access checks.
func (k *kubernetesFinder) Update(a kubernetesSDArguments) error {
	access, err := newKubernetesAccess(a)
	if err != nil {
		return err
	}

	if err := k.Finder.Update(a); err != nil {
		return err
	}
	k.access.Set(access)
	return nil
}

// watchAccess checks access immediately, periodically and after each update, until ctx is done.
func (k *kubernetesFinder) watchAccess(ctx context.Context) {
	for {
		access, changed := k.access.Get()
		next := time.NewTimer(accessCheckInterval)
		if k.checkAccess(ctx, access) != nil {
			next.Reset(accessRetryInterval)
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-next.C:
		}

		next.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// checkAccess sends every list request, updates the health and returns the errors.
func (k *kubernetesFinder) checkAccess(ctx context.Context, access kubernetesAccess) error {
	var errs []error
	for _, q := range access.lists {
		listCtx, cancel := context.WithTimeout(ctx, accessTimeout)
		errs = append(errs, kube.May(listCtx, access.client, q))
		cancel()
	}
	err := errors.Join(errs...)

	switch {
	case ctx.Err() != nil:
	case err == nil:
		k.state.Set(component.Healthy, "watching "+access.formatResources())
	case k.state.Fail(err):
		k.log.Error("cannot watch all configured resources; known targets are kept", "err", err)
	}
	return err
}

// accessError returns the error of the last access check, or else the error of shared discovery.
func (k *kubernetesFinder) accessError() error {
	if h := k.state.Health(); h.State == component.Unhealthy {
		return errors.New(h.Message)
	}
	return k.SharingStatus().Err
}

// SharingStatus implements component.SharedDiscoverer.
func (k *kubernetesFinder) SharingStatus() owner.SharingStatus {
	if !k.access.Load().isShared {
		return owner.SharingStatus{}
	}
	return k.sharing.Load()
}

// Primed reports whether shared discovery has listed the pods that this node is going to get.
// Otherwise the components that read the targets decide.
func (k *kubernetesFinder) Primed() bool {
	if !k.access.Load().isShared {
		return true
	}
	return k.Provider.HasAnswered() && !k.SharingStatus().IsUnfit
}

// KubernetesAPI returns the server that the component watches.
func (k *kubernetesFinder) KubernetesAPI() kube.Config { return k.access.Load().api }

// Health reports access errors, or else the problems of the discoverer.
func (k *kubernetesFinder) Health() component.Health {
	if h := k.state.Health(); h.State == component.Unhealthy || len(k.Provider.Problems().List) == 0 {
		return h
	}
	return k.Finder.Health()
}
