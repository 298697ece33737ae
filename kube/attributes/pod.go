package attributes

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A pod is what is known of one.
type pod struct {
	attributes map[string]string // those that are wanted
	containers []container
	all        map[string]string // to find it by
	namespace  string
	node       string
	replicas   string // name of its replica set
	shares     bool   // its address is the node's, and that of others
	gone       time.Time
}

type container struct {
	name, id   string
	digest     string            // of the image, with its repository; "" if unknown or not wanted
	attributes map[string]string // of it alone, those that are wanted
}

const (
	ignored = "opentelemetry.io/k8s-processor/ignore" // annotation of pods that do not count
	otel    = "resource.opentelemetry.io/"            // begins annotations that are attributes
)

// counts reports whether data may be a pod's.
func (w *Wanted) counts(p *corev1.Pod) bool {
	for _, pattern := range w.Exclude {
		if pattern.MatchString(p.Name) {
			return false
		}
	}
	return p.Annotations[ignored] != "true"
}

// pod returns what is to be known of p.
func (w *Wanted) pod(p *corev1.Pod) *pod {
	out := &pod{
		attributes: map[string]string{}, all: describe(p), namespace: p.Namespace, node: p.Spec.NodeName,
		shares: p.Status.PodIP == p.Status.HostIP,
	}
	out.replicas = out.all["k8s.replicaset.name"]
	for _, name := range w.Metadata {
		if value := out.all[name]; value != "" {
			out.attributes[name] = value
		}
	}
	if w.DeploymentFromOwner {
		delete(out.attributes, deploymentName)
	}
	for _, n := range w.Notes {
		n.add(out.attributes, "pod", p.Labels, p.Annotations)
	}
	if w.OTel {
		for key, value := range p.Annotations {
			if name, ok := strings.CutPrefix(key, otel); ok {
				out.attributes[name] = value
			}
		}
	}
	for name, value := range out.attributes {
		out.all[name] = value
	}
	for _, c := range p.Spec.Containers {
		out.containers = append(out.containers, w.container(p, c))
	}
	return out
}

// container returns what is to be known of a container of p.
func (w *Wanted) container(p *corev1.Pod, c corev1.Container) container {
	out := container{name: c.Name, attributes: map[string]string{}}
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
		containerName: c.Name, containerID: out.id, imageName: image, imageTag: tag,
		"service.version":     cmp.Or(p.Annotations[otel+"service.version"], p.Labels["app.kubernetes.io/version"], tag),
		"service.instance.id": cmp.Or(p.Annotations[otel+"service.instance.id"], p.Namespace+"."+p.Name+"."+c.Name),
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
	name, _, digested := strings.Cut(image, "@")
	if i := strings.LastIndexByte(name, ':'); i > strings.LastIndexByte(name, '/') {
		return name[:i], name[i+1:]
	}
	if digested || name == "" {
		return name, ""
	}
	return name, "latest"
}

// scheduled matches the name of a job that a cron job has made.
var scheduled = regexp.MustCompile(`^(.+)-\d+$`)

// describe returns all attributes of p itself.
func describe(p *corev1.Pod) map[string]string {
	all := map[string]string{
		namespaceName: p.Namespace, podName: p.Name, podUID: string(p.UID), podIP: p.Status.PodIP,
		nodeName: p.Spec.NodeName, "k8s.pod.hostname": p.Name,
		"k8s.pod.start_time": p.CreationTimestamp.UTC().Format(time.RFC3339),
		"service.namespace":  cmp.Or(p.Annotations[otel+"service.namespace"], p.Namespace),
	}
	workload := p.Name
	if owner := metav1.GetControllerOf(p); owner != nil {
		workload = owner.Name
		kind := "k8s." + strings.ToLower(owner.Kind) + "."
		all[kind+"name"], all[kind+"uid"] = owner.Name, string(owner.UID)
		switch owner.Kind {
		case "ReplicaSet":
			if name := deployment(owner.Name, p.Labels["pod-template-hash"]); name != "" {
				all[deploymentName], workload = name, name
			}
		case "Job":
			if m := scheduled.FindStringSubmatch(owner.Name); m != nil {
				all["k8s.cronjob.name"], workload = m[1], m[1]
			}
		}
	}
	all["service.name"] = cmp.Or(p.Annotations[otel+"service.name"], p.Labels["app.kubernetes.io/instance"], p.Labels["app.kubernetes.io/name"], workload)
	return all
}

// deployment returns the name of the deployment that a replica set belongs to, as far as
// that one's name tells.
func deployment(replicas, hash string) string {
	if hash == "" {
		if i := strings.LastIndexByte(replicas, '-'); i > 0 {
			return replicas[:i]
		}
		return ""
	}
	name, _ := strings.CutSuffix(replicas, "-"+hash)
	if name == replicas {
		return "" // nobody made it of a template
	}
	return name
}
