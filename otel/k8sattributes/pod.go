package k8sattributes

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A podInfo holds the metadata of a pod.
type podInfo struct {
	attributes map[string]string // added to resources
	containers []containerInfo
	all        map[string]string // matched by rules
	namespace  string
	node       string
	replicaSet string // name of its replica set
	usesHostIP bool   // its address is shared with the node and other pods
	hasEnded   bool   // it still shows its address, which another pod may have by now
	deletedAt  time.Time
}

func (p *podInfo) isRunning() bool { return !p.hasEnded && p.deletedAt.IsZero() }

type containerInfo struct {
	name, id   string
	digest     string            // of the image, with its repository; "" if unknown or not wanted
	attributes map[string]string // container-level attributes added to resources
}

const (
	ignoreAnnotation = "opentelemetry.io/k8s-processor/ignore" // excludes a pod
	otelPrefix       = "resource.opentelemetry.io/"            // prefix of annotations that become attributes
)

// includesPod reports whether data may be attributed to p.
func (w *Wanted) includesPod(p *corev1.Pod) bool {
	if w.Isolation.Restricts(p.Namespace) {
		return true // its name or an annotation would otherwise remove its namespace
	}

	for _, pattern := range w.Exclude {
		if pattern.MatchString(p.Name) {
			return false
		}
	}
	return p.Annotations[ignoreAnnotation] != "true"
}

func (w *Wanted) newPodInfo(p *corev1.Pod) *podInfo {
	out := &podInfo{
		attributes: map[string]string{},
		all:        describePod(p),
		namespace:  p.Namespace,
		node:       p.Spec.NodeName,
		usesHostIP: p.Status.PodIP == p.Status.HostIP,
		hasEnded:   p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed,
	}
	out.replicaSet = out.all["k8s.replicaset.name"]

	for _, name := range w.Metadata {
		if value := out.all[name]; value != "" {
			out.attributes[name] = value
		}
	}
	if w.DeploymentFromOwner {
		delete(out.attributes, deploymentName)
	}

	for _, n := range w.Notes {
		n.extractInto(out.attributes, "pod", p.Labels, p.Annotations)
	}
	if w.OTel {
		for key, value := range p.Annotations {
			if name, ok := strings.CutPrefix(key, otelPrefix); ok {
				out.attributes[name] = value
			}
		}
	}

	// Rules can also match the extracted attributes.
	maps.Copy(out.all, out.attributes)

	for _, c := range p.Spec.Containers {
		out.containers = append(out.containers, w.newContainerInfo(p, c))
	}
	return out
}

func (w *Wanted) newContainerInfo(p *corev1.Pod, c corev1.Container) containerInfo {
	out := containerInfo{name: c.Name, attributes: map[string]string{}}
	for _, s := range p.Status.ContainerStatuses {
		if s.Name == c.Name {
			_, out.id, _ = strings.Cut(s.ContainerID, "://")
			if slices.Contains(w.Metadata, imageDigests) && isRepoDigest(s.ImageID) {
				out.digest = s.ImageID
			}
		}
	}

	image, tag := parseImage(c.Image)
	all := map[string]string{
		containerName:         c.Name,
		containerID:           out.id,
		imageName:             image,
		imageTag:              tag,
		"service.version":     cmp.Or(p.Annotations[otelPrefix+"service.version"], p.Labels["app.kubernetes.io/version"], tag),
		"service.instance.id": cmp.Or(p.Annotations[otelPrefix+"service.instance.id"], p.Namespace+"."+p.Name+"."+c.Name),
	}

	for _, name := range w.Metadata {
		if all[name] != "" {
			out.attributes[name] = all[name]
		}
	}
	return out
}

// isRepoDigest reports whether an image ID has the form repository@digest.
func isRepoDigest(id string) bool { return strings.Contains(id, "@") && !strings.Contains(id, "://") }

// parseImage returns the name and the tag of an image: registry:5000/web:1@sha256:… is
// registry:5000/web and 1.
func parseImage(image string) (name, tag string) {
	name, _, hasDigest := strings.Cut(image, "@")
	if repository, tag, ok := strings.CutLast(name, ":"); ok && !strings.Contains(tag, "/") {
		return repository, tag
	}
	if hasDigest || name == "" {
		return name, ""
	}
	return name, "latest"
}

// cronJobPattern matches the name of a job created by a cron job.
var cronJobPattern = regexp.MustCompile(`^(.+)-\d+$`)

// describePod returns all attributes of p itself.
func describePod(p *corev1.Pod) map[string]string {
	all := map[string]string{
		namespaceName:        p.Namespace,
		podName:              p.Name,
		podUID:               string(p.UID),
		podIP:                p.Status.PodIP,
		nodeName:             p.Spec.NodeName,
		"k8s.pod.hostname":   p.Name,
		"k8s.pod.start_time": p.CreationTimestamp.UTC().Format(time.RFC3339),
		"service.namespace":  cmp.Or(p.Annotations[otelPrefix+"service.namespace"], p.Namespace),
	}

	workload := p.Name
	if owner := metav1.GetControllerOf(p); owner != nil {
		workload = owner.Name
		kind := "k8s." + strings.ToLower(owner.Kind) + "."
		all[kind+"name"] = owner.Name
		all[kind+"uid"] = string(owner.UID)

		switch owner.Kind {
		case "ReplicaSet":
			if name := inferDeploymentName(owner.Name, p.Labels["pod-template-hash"]); name != "" {
				all[deploymentName] = name
				workload = name
			}
		case "Job":
			if m := cronJobPattern.FindStringSubmatch(owner.Name); m != nil {
				all["k8s.cronjob.name"] = m[1]
				workload = m[1]
			}
		}
	}

	all["service.name"] = cmp.Or(
		p.Annotations[otelPrefix+"service.name"],
		p.Labels["app.kubernetes.io/instance"],
		p.Labels["app.kubernetes.io/name"],
		workload,
	)
	return all
}

// inferDeploymentName derives the name of a deployment from the name of its replica set. It returns
// "" if that is not possible.
func inferDeploymentName(replicaSet, hash string) string {
	if hash == "" {
		if name, _, ok := strings.CutLast(replicaSet, "-"); ok {
			return name
		}
		return ""
	}

	name, _ := strings.CutSuffix(replicaSet, "-"+hash)
	if name == replicaSet {
		return "" // not created from a deployment's template
	}
	return name
}
