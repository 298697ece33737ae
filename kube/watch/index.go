package watch

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"
)

// Index names that Prometheus' discoverers use.
const (
	nodeIndex    = "node"
	podIndex     = "pod"
	serviceIndex = "service"

	// TargetIndex indexes endpoints and endpoint slices by all pods that they refer to, ready or
	// not.
	TargetIndex = "target"
)

// byNamespace indexes objects by their namespaces.
func byNamespace() cache.Indexers {
	return cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
}

// podIndexes indexes pods by namespace and node.
func podIndexes() cache.Indexers {
	out := byNamespace()
	out[nodeIndex] = func(obj any) ([]string, error) {
		if p, ok := obj.(*corev1.Pod); ok {
			return []string{p.Spec.NodeName}, nil
		}
		return nil, nil
	}
	return out
}

// endpointsIndexes indexes endpoints by the pods and nodes that they refer to.
func endpointsIndexes() cache.Indexers {
	out := byNamespace()
	out[podIndex] = func(obj any) (pods []string, err error) {
		ready, _ := listAddresses(obj)
		for _, a := range ready {
			pods = appendPod(pods, a.TargetRef)
		}
		return pods, nil
	}

	out[nodeIndex] = func(obj any) (nodes []string, err error) {
		for _, a := range slices.Concat(listAddresses(obj)) {
			nodes = appendNode(nodes, a.TargetRef, a.NodeName)
		}
		return nodes, nil
	}

	out[TargetIndex] = func(obj any) (pods []string, err error) {
		for _, a := range slices.Concat(listAddresses(obj)) {
			pods = appendPod(pods, a.TargetRef)
		}
		return pods, nil
	}
	return out
}

// appendPod appends the pod that ref refers to, if any.
func appendPod(pods []string, ref *corev1.ObjectReference) []string {
	if ref == nil || ref.Kind != "Pod" {
		return pods
	}
	return append(pods, ref.Namespace+"/"+ref.Name)
}

// listAddresses returns the addresses of endpoints. Both kinds become targets.
func listAddresses(obj any) (ready, notReady []corev1.EndpointAddress) {
	//lint:ignore SA1019 clusters whose configuration says endpoints still have them
	if e, ok := obj.(*corev1.Endpoints); ok {
		for _, subset := range e.Subsets {
			ready = append(ready, subset.Addresses...)
			notReady = append(notReady, subset.NotReadyAddresses...)
		}
	}
	return ready, notReady
}

// sliceIndexes indexes endpoint slices by their services and nodes.
func sliceIndexes() cache.Indexers {
	out := byNamespace()
	out[serviceIndex] = func(obj any) ([]string, error) {
		e, ok := obj.(*discoveryv1.EndpointSlice)
		if !ok || e.Labels[discoveryv1.LabelServiceName] == "" {
			return nil, nil
		}
		return []string{e.Namespace + "/" + e.Labels[discoveryv1.LabelServiceName]}, nil
	}

	out[nodeIndex] = func(obj any) ([]string, error) {
		e, ok := obj.(*discoveryv1.EndpointSlice)
		if !ok {
			return nil, nil
		}
		var nodes []string
		for _, a := range e.Endpoints {
			nodes = appendNode(nodes, a.TargetRef, a.NodeName)
		}
		return nodes, nil
	}

	out[TargetIndex] = func(obj any) ([]string, error) {
		e, ok := obj.(*discoveryv1.EndpointSlice)
		if !ok {
			return nil, nil
		}
		var pods []string
		for _, a := range e.Endpoints {
			pods = appendPod(pods, a.TargetRef)
		}
		return pods, nil
	}
	return out
}

// appendNode appends the nodes whose labels the target of an address may get.
func appendNode(nodes []string, ref *corev1.ObjectReference, node *string) []string {
	if node != nil {
		nodes = append(nodes, *node)
	}
	if ref != nil && ref.Kind == "Node" {
		nodes = append(nodes, ref.Name)
	}
	return nodes
}
