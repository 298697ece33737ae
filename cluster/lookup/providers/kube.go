// Package providers looks up peers through the APIs of clouds and of Kubernetes, whose clients divvy-
// slim does not link. Pods are selected by their labels:
//
//	provider=k8s label_selector="app=divvy" namespace=monitoring
//
// It is go-discover's provider. It has its own package because it imports the whole Kubernetes
// client, which other users of package lookup need not compile.
//
// Keys: namespace (default: "default"), label_selector, field_selector,
// kubeconfig (a file; default: that in the home directory, else the service
// account of the pod that this runs in), host_network ("true": addresses of
// the pods' hosts). The port is that of a pod's annotation
// consul.hashicorp.com/auto-join-port, else lookup.Config.Port.
//
// Only running, ready pods are found. A node is ready once it participates, so new nodes cannot
// find each other this way until one of them is ready. A headless Service with
// publishNotReadyAddresses has no such gap.
package providers

import "github.com/hashicorp/go-discover/provider/k8s"

// KubernetesName is the provider's name in --cluster.discover-peers.
const KubernetesName = "k8s"

// Kubernetes returns the provider.
func Kubernetes() *k8s.Provider { return &k8s.Provider{} }
