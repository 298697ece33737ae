package platforms

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/divvy-collector/divvy/components/adapter"
	kubeargs "github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/kube/targets"
)

// kubernetesSDArguments are the arguments of discovery.kubernetes: a target for
// each object of one kind, kept current by a watch on the API server.
type kubernetesSDArguments struct {
	Client kubeargs.Client `alloy:",squash"`

	Role       string               `alloy:"role,attr"`
	Namespaces kubernetesNamespaces `alloy:"namespaces,block,optional"`
	Selectors  []kubernetesSelector `alloy:"selectors,block,optional"`
	Attach     kubernetesMetadata   `alloy:"attach_metadata,block,optional"`
	Clustering *adapter.Clustering  `alloy:"clustering,block,optional"`
}

// SharesDiscovery reports whether each node of a cluster finds only a part of the targets.
func (a kubernetesSDArguments) SharesDiscovery() bool {
	return a.Clustering != nil && a.Clustering.Enabled
}

// kubernetesNamespaces selects the namespaces to watch. The zero value selects all.
type kubernetesNamespaces struct {
	Own   bool     `alloy:"own_namespace,attr,optional"` // the namespace of the collector's pod
	Names []string `alloy:"names,attr,optional"`
}

// kubernetesSelector filters the objects of a role on the API server.
type kubernetesSelector struct {
	Role  string `alloy:"role,attr"`
	Label string `alloy:"label,attr,optional"` // in kubectl syntax
	Field string `alloy:"field,attr,optional"`
}

// kubernetesMetadata adds labels of other objects to the targets of pods. It
// costs a watch for each kind.
type kubernetesMetadata struct {
	Node      bool `alloy:"node,attr,optional"`
	Namespace bool `alloy:"namespace,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *kubernetesSDArguments) SetToDefault() {
	*a = kubernetesSDArguments{}
	a.Client.SetToDefault()
}

// Validate returns all argument errors, joined. As in Prometheus, selectors for objects that the
// role does not watch are ignored, and the last of several selectors for one role applies. The HTTP
// client arguments are ignored without api_server.
func (a *kubernetesSDArguments) Validate() error {
	errs := []error{a.Client.ValidateServer(), a.validateOwnNamespace()}

	roles := []string{"pod", "service", "endpoints", "endpointslice", "node", "ingress"}
	if !slices.Contains(roles, a.Role) {
		errs = append(errs, fmt.Errorf("unknown role %q: use one of %s", a.Role, strings.Join(roles, ", ")))
	}
	if a.SharesDiscovery() && a.Role != "pod" {
		errs = append(errs, fmt.Errorf("clustering needs role = \"pod\": "+
			"Kubernetes cannot select the objects of role %q by host, so remove the block", a.Role))
	}

	for _, s := range a.Selectors {
		if !slices.Contains(roles, s.Role) {
			errs = append(errs, fmt.Errorf("selectors > unknown role %q: use one of %s", s.Role, strings.Join(roles, ", ")))
		}
		errs = append(errs, s.validate())
	}
	return errors.Join(errs...)
}

// validateOwnNamespace rejects own_namespace unless the client uses the in-cluster configuration.
func (a *kubernetesSDArguments) validateOwnNamespace() error {
	if a.Namespaces.Own && !a.Client.InPod() {
		return errors.New("namespaces > own_namespace is for collectors in a pod, " +
			"without api_server and kubeconfig_file: give the names")
	}
	return nil
}

// validate requires selectors that Kubernetes can parse.
func (s kubernetesSelector) validate() error {
	var errs []error
	if _, err := labels.Parse(s.Label); err != nil {
		errs = append(errs, fmt.Errorf("selectors > label %q: %w", s.Label, err))
	}
	if _, err := fields.ParseSelector(s.Field); err != nil {
		errs = append(errs, fmt.Errorf("selectors > field %q: %w", s.Field, err))
	}
	return errors.Join(errs...)
}

func (a kubernetesSDArguments) buildConfig(sharing *targets.Sharing) sd.Config {
	out := &kubernetes.SDConfig{
		Role:             kubernetes.Role(a.Role),
		APIServer:        a.Client.Server(),
		KubeConfig:       a.Client.KubeConfig,
		HTTPClientConfig: a.Client.HTTP.Prometheus(),
		NamespaceDiscovery: kubernetes.NamespaceDiscovery{
			IncludeOwnNamespace: a.Namespaces.Own,
			Names:               a.Namespaces.Names,
		},
		AttachMetadata: kubernetes.AttachMetadataConfig{Node: a.Attach.Node, Namespace: a.Attach.Namespace},
	}

	for _, s := range a.Selectors {
		out.Selectors = append(out.Selectors, kubernetes.SelectorConfig{
			Role:  kubernetes.Role(s.Role),
			Label: s.Label,
			Field: s.Field,
		})
	}

	if !a.SharesDiscovery() {
		sharing = nil
	}
	return targets.PodConfig{SDConfig: out, API: a.Client.Kube(), Sharing: sharing}
}
