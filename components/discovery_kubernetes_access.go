package components

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	sd "github.com/prometheus/prometheus/discovery"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/hostshare"
	"github.com/divvy-collector/divvy/internal/podtargets"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A kubernetesFinder is a finder that knows why it finds nothing. The watches of
// the discoverer tell nobody that they are refused, so the same lists are asked
// for beside them, for one object each, and what comes back is the health of
// the component.
type kubernetesFinder struct {
	*finder[kubernetesSDArguments]

	log    *slog.Logger
	access *cell.Cell[kubernetesAccess]
	state  component.Condition

	sharing *cell.Cell[hostshare.Status]
}

// kubernetesAccess is what the arguments need, and who asks for it.
type kubernetesAccess struct {
	client kubernetes.Interface
	lists  []kube.Question

	api      kube.Config
	isShared bool
}

// formatResources returns the names of what is watched, each once.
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
	accessCheckInterval = time.Minute      // how often access is looked at
	accessRetryInterval = 10 * time.Second // the same while something is refused
	accessTimeout       = 10 * time.Second // for one list
)

// newDiscoveryKubernetes asks nothing yet: Run does.
func newDiscoveryKubernetes(env component.Env, a kubernetesSDArguments) (component.Instance[kubernetesSDArguments], error) {
	access, err := newKubernetesAccess(a)
	if err != nil {
		return nil, err
	}
	k := &kubernetesFinder{log: env.Log, access: cell.New(access), sharing: cell.New(hostshare.Status{})}
	k.state.Set(component.Healthy, "not connected yet")
	sharing := &podtargets.Sharing{Node: env.Sharing, Report: k.sharing.Set}
	source := func(a kubernetesSDArguments) sd.Config { return a.buildConfig(sharing) }
	if k.finder, err = buildFinder(env, a, source, k.accessError); err != nil {
		return nil, err
	}
	return k, nil
}

// newKubernetesAccess reports files of the client that cannot be used.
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
	return kubernetesAccess{client: c, lists: a.buildListRequests(namespaces), api: a.Client.Kube(), isShared: a.SharesDiscovery()}, nil
}

// buildListRequests returns what the discoverer lists and watches: in each of the
// namespaces, or in all if there is none.
func (a kubernetesSDArguments) buildListRequests(namespaces []string) []kube.Question {
	var out []kube.Question
	add := func(role, resource, namespace string) {
		q := kube.Question{Verb: "list", Resource: resource, Namespace: namespace}
		for _, s := range a.Selectors {
			if s.Role == role {
				q.Label, q.Field = s.Label, s.Field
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

// pluralSuffix returns the ending of the resource of a role.
func pluralSuffix(role string) string {
	switch role {
	case "endpoints":
		return ""
	case "ingress":
		return "es"
	}
	return "s"
}

// Run follows the discoverer, and looks at its access, until ctx is done.
func (k *kubernetesFinder) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { k.watchAccess(ctx) })
	return k.finder.Run(ctx)
}

// Update replaces the discoverer, and what its access is.
func (k *kubernetesFinder) Update(a kubernetesSDArguments) error {
	access, err := newKubernetesAccess(a)
	if err != nil {
		return err
	}
	if err := k.finder.Update(a); err != nil {
		return err
	}
	k.access.Set(access)
	return nil
}

// watchAccess looks at the access at once, on its interval, and when it is
// another, until ctx is done.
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

// checkAccess asks for every list and tells the outcome, which it returns.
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
		k.log.Error("cannot watch everything that is configured; known targets are kept", "err", err)
	}
	return err
}

// accessError returns what the API server refused at the last look.
func (k *kubernetesFinder) accessError() error {
	if h := k.state.Health(); h.State == component.Unhealthy {
		return errors.New(h.Message)
	}
	return k.SharingStatus().Err
}

// SharingStatus implements component.SharedDiscoverer.
func (k *kubernetesFinder) SharingStatus() hostshare.Status {
	if !k.access.Load().isShared {
		return hostshare.Status{}
	}
	return k.sharing.Load()
}

// Primed reports whether shared discovery has listed the pods that this node is going to get.
// Otherwise the components that read the targets decide.
func (k *kubernetesFinder) Primed() bool {
	return !k.access.Load().isShared || k.provider.HasAnswered() && !k.SharingStatus().IsUnfit
}

// KubernetesAPI returns the server that the component watches.
func (k *kubernetesFinder) KubernetesAPI() kube.Config { return k.access.Load().api }

// Health tells what the API server refuses, and what else is wrong.
func (k *kubernetesFinder) Health() component.Health {
	if h := k.state.Health(); h.State == component.Unhealthy || len(k.provider.Problems().List) == 0 {
		return h
	}
	return k.finder.Health()
}
