// Package k8sattributes identifies the pod that sent telemetry, and adds the pod's Kubernetes metadata
// to the telemetry's resource.
//
//	resource, sender's address ─► Rule: which pod? ─► attributes that the resource lacks
//	pods, namespaces, nodes ────► Table
//
// It corresponds to the k8sattributes processor of the OpenTelemetry Collector, and uses the same
// attribute names. A Finder watches the cluster and keeps a Table up to date.
//
// Invariant: existing attributes of a resource are never overwritten, except for the namespace with an Isolation.
package k8sattributes

import (
	"regexp"
	"time"

	"github.com/divvy-collector/divvy/kube"
)

// Wanted configures the attributes to extract and the pods to consider.
type Wanted struct {
	Metadata []string // names of attributes, as in Names
	Notes    []Note
	OTel     bool // an annotation resource.opentelemetry.io/NAME sets the attribute NAME

	// DeploymentFromOwner takes k8s.deployment.name from the owner of the replica set instead of
	// the replica set's name.
	DeploymentFromOwner bool

	Rules   []Rule // tried in order; none: DefaultRules
	Exclude []*regexp.Regexp
	Grace   time.Duration // how long a deleted pod is kept for late data

	// Isolation takes the namespace from the sender's address, whatever the resource claims.
	Isolation kube.Isolation
}

// A Note is a rule that extracts labels or annotations as attributes.
type Note struct {
	From       string         // pod, namespace or node
	Annotation bool           // false selects labels
	Key        string         // key to extract; ignored if Pattern is set
	Pattern    *regexp.Regexp // matches the whole key
	Name       string         // attribute name, with $1 for a group of Pattern; empty: see attributeName
}

// A Rule associates a resource with the pod that matches all of its Sources.
type Rule []Source

// A Source is a value that a resource has in common with its pod.
type Source struct {
	Connection bool   // the address of the sender
	Name       string // or an attribute of the resource
	IsIP       bool   // the attribute holds the pod's IP address, regardless of its name
}

// DefaultRules returns the rules that apply if none are configured.
func DefaultRules() []Rule {
	return []Rule{
		{{Name: podIP}},
		{{Name: "ip", IsIP: true}},
		{{Connection: true}},
		{{Name: "host.name", IsIP: true}},
	}
}

// Attribute names that are used in several places.
const (
	podIP          = "k8s.pod.ip"
	podName        = "k8s.pod.name"
	podUID         = "k8s.pod.uid"
	namespaceName  = "k8s.namespace.name"
	nodeName       = "k8s.node.name"
	nodeUID        = "k8s.node.uid"
	clusterUID     = "k8s.cluster.uid"
	deploymentName = "k8s.deployment.name"
	deploymentUID  = "k8s.deployment.uid"
	containerName  = "k8s.container.name"
	containerID    = "container.id"
	imageName      = "container.image.name"
	imageTag       = "container.image.tag"
	imageDigests   = "container.image.repo_digests"
)

// Names returns the names of all supported attributes.
func Names() []string {
	return []string{
		clusterUID, namespaceName, nodeName, nodeUID,
		podName, podUID, podIP, "k8s.pod.hostname", "k8s.pod.start_time",
		deploymentName, deploymentUID, "k8s.replicaset.name", "k8s.replicaset.uid",
		"k8s.statefulset.name", "k8s.statefulset.uid", "k8s.daemonset.name", "k8s.daemonset.uid",
		"k8s.job.name", "k8s.job.uid", "k8s.cronjob.name",
		containerName, containerID, imageName, imageTag, imageDigests,
		"service.namespace", "service.name", "service.version", "service.instance.id",
	}
}

// DefaultNames returns the attributes that are extracted if none are configured.
func DefaultNames() []string {
	return []string{namespaceName, podName, podUID, "k8s.pod.start_time", deploymentName, nodeName, imageName, imageTag}
}

// attributeName returns the attribute name for a label or annotation key.
func (n Note) attributeName(key string) string {
	switch {
	case n.Name == "" && n.Annotation:
		return "k8s." + n.From + ".annotations." + key
	case n.Name == "":
		return "k8s." + n.From + ".labels." + key
	case n.Pattern != nil:
		return string(n.Pattern.ExpandString(nil, n.Name, key, n.Pattern.FindStringSubmatchIndex(key)))
	}
	return n.Name
}

// extractInto adds the labels or annotations that n selects to the map to. from is the kind of
// their object.
func (n Note) extractInto(to map[string]string, from string, labels, annotations map[string]string) {
	if n.From != from {
		return
	}

	list := labels
	if n.Annotation {
		list = annotations
	}

	if n.Pattern == nil {
		if value, ok := list[n.Key]; ok {
			to[n.attributeName(n.Key)] = value
		}
		return
	}

	for key, value := range list {
		if n.Pattern.MatchString(key) {
			to[n.attributeName(key)] = value
		}
	}
}
