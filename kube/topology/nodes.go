package topology

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/kube"
)

const zoneLabel = corev1.LabelTopologyZone

// A zoneStore is a cache.ReflectorStore that keeps the zone of each node, or "" if it has none.
type zoneStore struct {
	changed chan struct{} // has capacity 1

	mu    sync.Mutex
	zones map[string]string
}

func newZoneStore() *zoneStore {
	return &zoneStore{changed: make(chan struct{}, 1), zones: map[string]string{}}
}

func readNode(item any) (name, zone string) {
	node := item.(*metav1.PartialObjectMetadata)
	return node.Name, node.Labels[zoneLabel]
}

// applyChange calls f with mu held, and signals a change if f reports one.
func (s *zoneStore) applyChange(f func() bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	isChanged := f()
	if isChanged && len(s.changed) == 0 {
		s.changed <- struct{}{}
	}
	return nil
}

func (s *zoneStore) Add(item any) error { return s.Update(item) }

func (s *zoneStore) Update(item any) error {
	return s.applyChange(func() bool {
		name, zone := readNode(item)
		before, exists := s.zones[name]
		s.zones[name] = zone
		return !exists || zone != before
	})
}

func (s *zoneStore) Delete(item any) error {
	return s.applyChange(func() bool {
		name, _ := readNode(item)
		delete(s.zones, name)
		return true
	})
}

func (s *zoneStore) Replace(items []any, _ string) error {
	return s.applyChange(func() bool {
		clear(s.zones)
		for _, item := range items {
			name, zone := readNode(item)
			s.zones[name] = zone
		}
		return true
	})
}

func (*zoneStore) Resync() error { return nil }

func (s *zoneStore) copyZones() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.zones)
}

var errUnknownHost = errors.New("neither K8S_NODE_NAME nor a pod names the Kubernetes node that divvy runs on")

// findHost returns the Kubernetes node of this process. That is the node with its host name, or
// else the node of the pod with that name.
func findHost(ctx context.Context, client kubernetes.Interface, hostName string, zones map[string]string) (string, error) {
	if _, ok := zones[hostName]; ok {
		return hostName, nil
	}

	namespace, err := kube.OwnNamespace()
	if err != nil {
		return "", errUnknownHost
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	pod, err := client.CoreV1().Pods(namespace).Get(ctx, hostName, metav1.GetOptions{})
	if err != nil {
		request := kube.Question{Verb: "get", Resource: "pods", Namespace: namespace, Name: hostName}
		return "", request.Wrap(err)
	}
	return pod.Spec.NodeName, nil
}
