// Package daemonset lists the hosts of divvy's own DaemonSet, with the state of their pods.
package daemonset

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// hostsInterval is short against the time that a pod needs to be replaced.
const hostsInterval = 2 * time.Second

// WatchHosts passes the hosts of a DaemonSet in this pod's namespace to publish, sorted by name, or the
// reason why they are not known, until ctx is done. The selectors are those of its pods and of their hosts.
// Without the latter, only hosts that have a pod are listed.
func WatchHosts(ctx context.Context, podSelector, hostSelector string, publish func([]status.Host, error)) {
	rest, restErr := kube.Config{}.REST()
	namespace, namespaceErr := kube.OwnNamespace()
	if err := cmp.Or(restErr, namespaceErr); err != nil {
		publish(nil, err)
		return
	}

	watches, err := watch.Open(rest, slog.New(slog.DiscardHandler))
	if err != nil {
		publish(nil, err)
		return
	}
	defer watches.Close()

	keys := []watch.Key{{Resource: "pods", Namespace: namespace, Label: podSelector}}
	if hostSelector != "" {
		keys = append(keys, watch.Key{Resource: "nodes", Label: hostSelector, MetadataOnly: true, IsSmall: true})
	}

	var stores []*hostStore
	for _, key := range keys {
		s := &hostStore{Store: cache.NewStore(cache.MetaNamespaceKeyFunc, cache.WithTransformer(trimToHost))}
		s.watch, _ = watches.Reflect(key, s, func() {})
		stores = append(stores, s)
	}

	for backoff.Sleep(ctx, hostsInterval) {
		publish(listHosts(stores))
	}
}

// A hostStore keeps a status.Host for each pod or node of a watch.
type hostStore struct {
	cache.Store
	watch    *watch.Watch
	isListed atomic.Bool
}

func (s *hostStore) Replace(items []any, version string) error {
	defer s.isListed.Store(true)
	return s.Store.Replace(items, version)
}

func listHosts(stores []*hostStore) ([]status.Host, error) {
	var all []status.Host
	for _, s := range stores {
		if err := s.watch.Err(); err != nil {
			return nil, err
		}
		if !s.isListed.Load() {
			return nil, errors.New("the API server has not listed them yet")
		}

		for _, item := range s.List() {
			all = append(all, item.(status.Host))
		}
	}
	return mergeHosts(all), nil
}

// mergeHosts keeps one entry for each host: that of a ready pod, or else that of any pod.
func mergeHosts(all []status.Host) []status.Host {
	byName := map[string]status.Host{}
	for _, h := range all {
		if known := byName[h.Name]; h.Name != "" && (h.IsReady || known.Pod == "") {
			byName[h.Name] = h
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b status.Host) int { return cmp.Compare(a.Name, b.Name) })
}

func trimToHost(item any) (any, error) {
	if node, ok := item.(*metav1.PartialObjectMetadata); ok {
		return status.Host{Name: node.Name, Since: node.CreationTimestamp.Time}, nil
	}
	return describePod(item.(*corev1.Pod)), nil
}

func describePod(pod *corev1.Pod) status.Host {
	h := status.Host{
		Name:    findPodHost(pod),
		Since:   pod.CreationTimestamp.Time,
		Pod:     pod.Name,
		IP:      pod.Status.PodIP,
		State:   cmp.Or(pod.Status.Reason, string(pod.Status.Phase)),
		IsAgent: pod.Labels["divvy/role"] == "agent",
	}

	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			h.IsReady = c.Status == corev1.ConditionTrue
			h.Since = cmp.Or(c.LastTransitionTime.Time, h.Since)
		}
	}

	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Waiting != nil {
			h.State = c.State.Waiting.Reason
			h.IsFailing = !slices.Contains([]string{"", "ContainerCreating", "PodInitializing"}, h.State)
		}
	}

	if pod.DeletionTimestamp != nil {
		h.Since = pod.DeletionTimestamp.Time
		h.State = "Terminating"
		h.IsReady = false
		h.IsFailing = false
	}
	return h
}

// findPodHost also finds the host of a pod that cannot be scheduled, to which its DaemonSet has tied it.
func findPodHost(pod *corev1.Pod) string {
	affinity := cmp.Or(cmp.Or(pod.Spec.Affinity, &corev1.Affinity{}).NodeAffinity, &corev1.NodeAffinity{})
	required := cmp.Or(affinity.RequiredDuringSchedulingIgnoredDuringExecution, &corev1.NodeSelector{})

	for _, term := range required.NodeSelectorTerms {
		for _, field := range term.MatchFields {
			if field.Operator == corev1.NodeSelectorOpIn && len(field.Values) == 1 {
				return field.Values[0]
			}
		}
	}
	return pod.Spec.NodeName
}
