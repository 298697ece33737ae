package watch

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

// trimEndpoints cuts the references of Endpoints and EndpointSlices to pods of other namespaces. Their
// author could otherwise pass such a pod off as its own, since no label of a target has the pod's namespace.
func trimEndpoints(obj any) (any, error) {
	cutForeign := func(ref *corev1.ObjectReference, namespace string) {
		if ref != nil && ref.Namespace != namespace {
			ref.Namespace = ""
		}
	}

	switch o := obj.(type) {
	case *discoveryv1.EndpointSlice:
		for _, e := range o.Endpoints {
			cutForeign(e.TargetRef, o.Namespace)
		}
	//lint:ignore SA1019 clusters whose configuration says endpoints still have them
	case *corev1.Endpoints:
		for _, subset := range o.Subsets {
			for _, a := range slices.Concat(subset.Addresses, subset.NotReadyAddresses) {
				cutForeign(a.TargetRef, o.Namespace)
			}
		}
	}
	return trimMeta(obj)
}
