// Package attributes finds the pod that telemetry came from, and adds to the telemetry's
// resource what Kubernetes knows of that pod.
//
//	resource, sender's address ─► Rule: which pod? ─► attributes that the resource lacks
//	pods, namespaces, nodes ────► Table
//
// It is what the processor k8sattributes of the OpenTelemetry Collector does, with the
// same names. A Finder follows the cluster and has the newest Table.
//
// Invariant: what a resource says of itself stays.
package attributes

import (
	"regexp"
	"time"
)

// Wanted says what to note of a pod, and which pods count.
type Wanted struct {
	Metadata []string // names of attributes, as in Names
	Notes    []Note
	OTel     bool // annotations resource.opentelemetry.io/NAME are the attribute NAME

	// DeploymentFromOwner takes k8s.deployment.name from the owner of the replica set instead of
	// the replica set's name.
	DeploymentFromOwner bool

	Rules   []Rule // tried in order; none: DefaultRules
	Exclude []*regexp.Regexp
	Grace   time.Duration // for how long data may come from a pod that is gone
}

// A Note is a label or an annotation that becomes an attribute.
type Note struct {
	From       string         // pod, namespace or node
	Annotation bool           // or else a label
	Key        string         // of the one that is meant, unless there is a Pattern
	Pattern    *regexp.Regexp // of the whole key
	Name       string         // of the attribute, with $1 for a part of the Pattern; "": see name
}

// A Rule finds a pod by all of its Sources.
type Rule []Source

// A Source is something that a resource has in common with its pod.
type Source struct {
	Connection bool   // the address of the sender
	Name       string // or an attribute of the resource
	IsIP       bool   // which holds the pod's address, whatever it is called
}

// DefaultRules are those that hold if nobody writes any.
func DefaultRules() []Rule {
	return []Rule{{{Name: podIP}}, {{Name: "ip", IsIP: true}}, {{Connection: true}}, {{Name: "host.name", IsIP: true}}}
}

// Names of attributes that others refer to.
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

// Names returns the attributes that may be wanted, and DefaultNames those that are if
// nobody says which.
func Names() []string {
	return []string{
		clusterUID, namespaceName, nodeName, nodeUID, podName, podUID, podIP, "k8s.pod.hostname", "k8s.pod.start_time",
		deploymentName, deploymentUID, "k8s.replicaset.name", "k8s.replicaset.uid", "k8s.statefulset.name", "k8s.statefulset.uid",
		"k8s.daemonset.name", "k8s.daemonset.uid", "k8s.job.name", "k8s.job.uid", "k8s.cronjob.name",
		containerName, containerID, imageName, imageTag, imageDigests,
		"service.namespace", "service.name", "service.version", "service.instance.id",
	}
}

// DefaultNames returns the attributes that are wanted if nobody says which.
func DefaultNames() []string {
	return []string{namespaceName, podName, podUID, "k8s.pod.start_time", deploymentName, nodeName, imageName, imageTag}
}

// attributeName returns what the attribute of a key is called.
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

// extractInto adds what n wants of an object from that has these labels and annotations.
func (n Note) extractInto(to map[string]string, from string, labels, annotations map[string]string) {
	list := labels
	if n.Annotation {
		list = annotations
	}
	if n.From != from {
		return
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
