package targets

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
)

// The code in kubesd*.go runs Prometheus' Kubernetes discoverers on the caches of package watch, which are
// shared and far smaller than their own.
//
// Invariant: the targets of endpoints are a function of the objects, whatever the order of their changes.

// A Scope selects the objects of one discoverer: one role in one namespace.
type Scope struct {
	role      kubernetes.Role
	namespace string // empty: all
	selectors []kubernetes.SelectorConfig
	attach    kubernetes.AttachMetadataConfig
}

// NewScope returns the Scope of c in one of its namespaces.
func NewScope(c *kubernetes.SDConfig, namespace string) Scope {
	return Scope{role: c.Role, namespace: namespace, selectors: c.Selectors, attach: c.AttachMetadata}
}

// ListNamespaces returns each namespace of c once; "" stands for all.
func ListNamespaces(c *kubernetes.SDConfig) ([]string, error) {
	names := slices.Clone(c.NamespaceDiscovery.Names)
	if c.NamespaceDiscovery.IncludeOwnNamespace {
		own, err := kube.OwnNamespace()
		if err != nil {
			return nil, err
		}
		names = append(names, own)
	}

	if len(names) == 0 || slices.Contains(names, "") {
		return []string{""}, nil
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// HasEndpoints reports whether a role joins endpoints with services and pods.
func HasEndpoints(r kubernetes.Role) bool {
	return r == kubernetes.RoleEndpoint || r == kubernetes.RoleEndpointSlice
}

// ID is equal for equal Scopes.
func (s Scope) ID() string { return fmt.Sprintf("%+v", s) }

// BuildKey returns the watch of the objects of a role, with the last selector of that role.
func (s Scope) BuildKey(role kubernetes.Role) watch.Key {
	key := watch.Key{Resource: string(role) + "s", Namespace: s.namespace}
	switch role {
	case kubernetes.RoleEndpoint:
		key.Resource = "endpoints"
	case kubernetes.RoleIngress:
		key.Resource = "ingresses"
	case kubernetes.RoleNode:
		key.Namespace = ""
	}

	for _, selector := range s.selectors {
		if selector.Role == role {
			key.Label = selector.Label
			key.Field = selector.Field
		}
	}
	return key
}

// LeaseWatches returns the Leases that s needs. The objects of the first become groups.
func (s Scope) LeaseWatches(set *watch.Set) []*watch.Lease {
	leases := []*watch.Lease{set.Lease(s.BuildKey(s.role))}
	if HasEndpoints(s.role) {
		leases = append(leases, set.Lease(s.BuildKey(kubernetes.RoleService)))
		leases = append(leases, set.Lease(s.BuildKey(kubernetes.RolePod)))
	}

	if s.attach.Node && s.role != kubernetes.RoleNode {
		leases = append(leases, set.Lease(s.BuildKey(kubernetes.RoleNode)))
	}
	if s.attach.Namespace && s.role != kubernetes.RoleNode {
		leases = append(leases, set.Lease(watch.Key{Resource: "namespaces"}))
	}
	return leases
}

// NewDiscoverer returns Prometheus' discoverer for the result of LeaseWatches. events counts by role
// and event.
func (s Scope) NewDiscoverer(leases []*watch.Lease, log *slog.Logger, events *prometheus.CounterVec) sd.Discoverer {
	var nodes, namespaces cache.SharedInformer // nil: their labels are not attached
	for _, l := range leases[1:] {
		switch l.Key.Resource {
		case "nodes":
			nodes = l
		case "namespaces":
			namespaces = l
		}
	}

	log = log.With("role", s.role, "namespace", s.namespace)
	switch s.role {
	case kubernetes.RolePod:
		return kubernetes.NewPod(log, leases[0], nodes, namespaces, nil, nil, false, false, false, events)
	case kubernetes.RoleService:
		return kubernetes.NewService(log, leases[0], namespaces, events)
	case kubernetes.RoleIngress:
		return kubernetes.NewIngress(log, leases[0], namespaces, events)
	case kubernetes.RoleNode:
		return kubernetes.NewNode(log, leases[0], events)
	case kubernetes.RoleEndpoint:
		//lint:ignore SA1019 configurations may still select the role endpoints
		return kubernetes.NewEndpoints(log, podFollower{leases[0], leases[2]}, leases[1], leases[2],
			nodes, namespaces, nil, nil, false, false, false, events)
	case kubernetes.RoleEndpointSlice:
		return kubernetes.NewEndpointSlice(log, podFollower{leases[0], leases[2]}, leases[1], leases[2],
			nodes, namespaces, nil, nil, false, false, false, events)
	}
	panic(fmt.Sprintf("BUG: role %q was not checked", s.role))
}
