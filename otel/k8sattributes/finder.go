package k8sattributes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube/watch"
)

// Pods selects the pods to watch.
type Pods struct {
	API              *rest.Config
	Namespace, Node  string // empty: all
	Labels, Selector string // label selector and field selector
}

// A Finder keeps a Table up to date.
type Finder struct {
	Table *Table

	mu     sync.Mutex
	leases []*watch.Lease
}

// expiryInterval is how often deleted pods are expired from the table.
const expiryInterval = 10 * time.Second

// Run watches the cluster until ctx is done.
func (f *Finder) Run(ctx context.Context, from Pods, log *slog.Logger) error {
	set, err := watch.Open(from.API, log)
	if err != nil {
		return fmt.Errorf("connect to Kubernetes: %w", err)
	}
	defer set.Close()
	set.Attach(ctx)

	for _, k := range f.Table.wanted.listWatchKeys(from) {
		lease := set.Lease(k)
		defer lease.Close()
		if _, err := lease.AddEventHandler(f.newEventHandler()); err != nil {
			return fmt.Errorf("watch %s: %w", k.Resource, err)
		}

		f.mu.Lock()
		f.leases = append(f.leases, lease)
		f.mu.Unlock()
	}

	tick := time.NewTicker(expiryInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-tick.C:
			f.Table.Forget(now)
		}
	}
}

// listWatchKeys returns only the watches that the configured attributes need, because each one
// requires a permission.
func (w *Wanted) listWatchKeys(from Pods) []watch.Key {
	pods := watch.Key{Resource: "pods", Namespace: from.Namespace, Label: from.Labels, Field: from.Selector}
	if from.Node != "" {
		if pods.Field != "" {
			pods.Field += ","
		}
		pods.Field += "spec.nodeName=" + from.Node
	}

	list := []watch.Key{pods}
	needs := func(from string, names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(w.Metadata, name) }) ||
			slices.ContainsFunc(w.Notes, func(n Note) bool { return n.From == from })
	}

	if needs("namespace", clusterUID) {
		list = append(list, watch.Key{Resource: "namespaces"})
	}

	if needs("node", nodeUID) {
		nodes := watch.Key{Resource: "nodes"}
		if from.Node != "" {
			nodes.Field = "metadata.name=" + from.Node
		}
		list = append(list, nodes)
	}
	if needs("replicaset", deploymentUID) || w.needsDeploymentName() {
		list = append(list, watch.Key{Resource: "replicasets", Namespace: from.Namespace})
	}
	return list
}

func (f *Finder) newEventHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    f.putObject,
		UpdateFunc: func(_, now any) { f.putObject(now) },
		DeleteFunc: f.removeObject,
	}
}

func (f *Finder) putObject(obj any) {
	w := &f.Table.wanted
	switch o := obj.(type) {
	case *corev1.Pod:
		f.Table.Put(o)
	case *corev1.Namespace:
		if o.Name == metav1.NamespaceSystem && slices.Contains(w.Metadata, clusterUID) {
			f.Table.PutAround("cluster", "", map[string]string{clusterUID: string(o.UID)})
		}
		f.Table.PutAround("namespace", o.Name, w.extractAttributes("namespace", o.ObjectMeta))
	case *corev1.Node:
		attributes := w.extractAttributes("node", o.ObjectMeta)
		if slices.Contains(w.Metadata, nodeUID) {
			attributes[nodeUID] = string(o.UID)
		}
		f.Table.PutAround("node", o.Name, attributes)
	case *appsv1.ReplicaSet:
		f.Table.PutAround("replicaset", o.Namespace+"/"+o.Name, w.describeOwner(metav1.GetControllerOf(o)))
	}
}

// needsDeploymentName reports whether the name of the deployment has to come from replica sets.
func (w *Wanted) needsDeploymentName() bool {
	return w.DeploymentFromOwner && slices.Contains(w.Metadata, deploymentName)
}

// describeOwner returns the wanted attributes of a replica set's owner, which may be nil.
func (w *Wanted) describeOwner(owner *metav1.OwnerReference) map[string]string {
	if owner == nil {
		return nil
	}

	out := map[string]string{}
	if slices.Contains(w.Metadata, deploymentUID) {
		out[deploymentUID] = string(owner.UID)
	}
	if w.needsDeploymentName() && owner.Kind == "Deployment" {
		out[deploymentName] = owner.Name
	}
	return out
}

// extractAttributes applies w.Notes to the labels and annotations of an object.
func (w *Wanted) extractAttributes(from string, o metav1.ObjectMeta) map[string]string {
	out := map[string]string{}
	for _, n := range w.Notes {
		n.extractInto(out, from, o.Labels, o.Annotations)
	}
	return out
}

func (f *Finder) removeObject(obj any) {
	if last, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		obj = last.Obj
	}

	switch o := obj.(type) {
	case *corev1.Pod:
		f.Table.Remove(o.UID, time.Now())
	case *corev1.Namespace:
		f.Table.PutAround("namespace", o.Name, nil)
	case *corev1.Node:
		f.Table.PutAround("node", o.Name, nil)
	case *appsv1.ReplicaSet:
		f.Table.PutAround("replicaset", o.Namespace+"/"+o.Name, nil)
	}
}

// State reports whether all objects have been listed. The error explains why the table may be out
// of date, such as a missing permission.
func (f *Finder) State() (complete bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	complete = len(f.leases) > 0
	var errs []error
	for _, l := range f.leases {
		complete = complete && l.Seen()
		errs = append(errs, l.Err())
	}
	return complete, errors.Join(errs...)
}
