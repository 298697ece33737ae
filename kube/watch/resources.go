package watch

import (
	"context"
	"fmt"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// A resourceType describes a Kubernetes resource that can be watched.
type resourceType struct {
	object  runtime.Object // an empty object of the type
	trim    cache.TransformFunc
	pack    cache.TransformFunc // follows trim; nil: the objects are too few to be packed
	indexes cache.Indexers
	client  func(kubernetes.Interface) rest.Interface // nil: it is a custom resource
	group   schema.GroupVersion                       // of a custom resource
}

// listResourceTypes returns the supported resources by API name.
func listResourceTypes() map[string]resourceType {
	core := func(c kubernetes.Interface) rest.Interface { return c.CoreV1().RESTClient() }
	apps := func(c kubernetes.Interface) rest.Interface { return c.AppsV1().RESTClient() }
	discovery := func(c kubernetes.Interface) rest.Interface { return c.DiscoveryV1().RESTClient() }
	networking := func(c kubernetes.Interface) rest.Interface { return c.NetworkingV1().RESTClient() }

	v1 := schema.GroupVersion{Group: "monitoring.coreos.com", Version: "v1"}
	v1alpha1 := schema.GroupVersion{Group: "monitoring.coreos.com", Version: "v1alpha1"}
	grafana := schema.GroupVersion{Group: "monitoring.grafana.com", Version: "v1alpha2"}
	custom := func(group schema.GroupVersion, newObject func() runtime.Object) resourceType {
		return resourceType{object: &unstructured.Unstructured{}, trim: newCustomTransform(newObject), group: group}
	}

	//lint:ignore SA1019 clusters whose configuration says endpoints still have them
	type endpoints = corev1.Endpoints

	return map[string]resourceType{
		"pods": {
			object:  &corev1.Pod{},
			trim:    trimPod,
			pack:    packObject[corev1.Pod],
			indexes: podIndexes(),
			client:  core,
		},
		"endpoints": {
			object:  &endpoints{},
			trim:    trimEndpoints,
			pack:    packObject[endpoints],
			indexes: endpointsIndexes(),
			client:  core,
		},
		"endpointslices": {
			object:  &discoveryv1.EndpointSlice{},
			trim:    trimEndpoints,
			pack:    packObject[discoveryv1.EndpointSlice],
			indexes: sliceIndexes(),
			client:  discovery,
		},

		"services":    {object: &corev1.Service{}, trim: trimService, indexes: byNamespace(), client: core},
		"nodes":       {object: &corev1.Node{}, trim: trimNode, client: core},
		"namespaces":  {object: &corev1.Namespace{}, trim: trimMeta, client: core},
		"replicasets": {object: &appsv1.ReplicaSet{}, trim: trimReplicaSet, indexes: byNamespace(), client: apps},
		"ingresses":   {object: &networkingv1.Ingress{}, trim: trimMeta, indexes: byNamespace(), client: networking},

		"alertmanagerconfigs": custom(v1alpha1, func() runtime.Object { return &monitoringv1alpha1.AlertmanagerConfig{} }),
		"podlogs":             custom(grafana, func() runtime.Object { return new(PodLogs) }),
		"podmonitors":         custom(v1, func() runtime.Object { return &monitoringv1.PodMonitor{} }),
		"servicemonitors":     custom(v1, func() runtime.Object { return &monitoringv1.ServiceMonitor{} }),
		"probes":              custom(v1, func() runtime.Object { return &monitoringv1.Probe{} }),
		"prometheusrules":     custom(v1, func() runtime.Object { return &monitoringv1.PrometheusRule{} }),
		"scrapeconfigs":       custom(v1alpha1, func() runtime.Object { return &monitoringv1alpha1.ScrapeConfig{} }),
	}
}

// newTransform returns the function that prepares objects for the cache.
func (r resourceType) newTransform() cache.TransformFunc {
	return func(obj any) (any, error) {
		obj, err := r.trim(obj)
		if err != nil || r.pack == nil {
			return obj, err
		}
		return r.pack(obj)
	}
}

// newListWatch returns the resource type of w, and the client that lists and watches it.
func (s *Set) newListWatch(w *Watch) (resourceType, *cache.ListWatch) {
	r, ok := listResourceTypes()[w.Key.Resource]
	if !ok {
		panic(fmt.Sprintf("BUG: cannot watch unknown resource %s", w.Key.Resource))
	}
	if w.Key.MetadataOnly {
		r.object = &metav1.PartialObjectMetadata{}
	}

	return r, w.trackRequests(s.newResourceClient(w.Key, r))
}

// trackRequests returns a client that retries the requests of source and records their results in w.
func (w *Watch) trackRequests(source resourceClient) *cache.ListWatch {
	return &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			var out runtime.Object
			err := retryUntilResponse(ctx, func() (err error) {
				out, err = source.List(ctx, o)
				w.recordResult("list", err)
				return err
			})
			return out, err
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			var out watch.Interface
			err := retryUntilResponse(ctx, func() (err error) {
				out, err = source.Watch(ctx, o)
				if !apierrors.IsInvalid(err) { // returned by servers that cannot stream lists
					w.recordResult("watch", err)
				}
				return err
			})
			return out, err
		},
	}
}

// newInformer returns the cache of w.
func (s *Set) newInformer(w *Watch) cache.SharedIndexInformer {
	r, lw := s.newListWatch(w)
	inf := cache.NewSharedIndexInformer(lw, r.object, 0, adaptIndexes(r.indexes, r.indexes))

	ignoreError := func(context.Context, *cache.Reflector, error) {} // recordResult has logged it
	errs := []error{
		inf.SetTransform(r.newTransform()),
		inf.SetWatchErrorHandlerWithContext(ignoreError),
	}
	for _, err := range errs {
		if err != nil {
			panic(fmt.Sprintf("BUG: cannot configure an informer that has not started: %v", err))
		}
	}

	if r.pack != nil {
		return packedInformer{inf, r.indexes}
	}
	return inf
}

// A resourceClient lists and watches the objects of one Key.
type resourceClient struct {
	key       Key
	listFunc  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error)
	watchFunc func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error)
}

// List requests the objects.
func (c resourceClient) List(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	o.LabelSelector = c.key.Label
	o.FieldSelector = c.key.Field
	return c.listFunc(ctx, o)
}

// Watch requests a stream of changes to the objects.
func (c resourceClient) Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	o.LabelSelector = c.key.Label
	o.FieldSelector = c.key.Field
	return c.watchFunc(ctx, o)
}

func (s *Set) newResourceClient(k Key, r resourceType) resourceClient {
	if k.MetadataOnly {
		c := s.meta.Resource(corev1.SchemeGroupVersion.WithResource(k.Resource)).Namespace(k.Namespace)
		return resourceClient{
			key:       k,
			listFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return c.List(ctx, o) },
			watchFunc: c.Watch,
		}
	}

	if r.client == nil {
		c := s.dynamic.Resource(r.group.WithResource(k.Resource)).Namespace(k.Namespace)
		return resourceClient{
			key:       k,
			listFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return c.List(ctx, o) },
			watchFunc: c.Watch,
		}
	}

	return newTypedClient(k, r.client(s.typed))
}
