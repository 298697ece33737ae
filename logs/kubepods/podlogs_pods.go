package kubepods

import (
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/prometheus/prometheus/util/strutil"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "k8s.io/apimachinery/pkg/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// selectContainers returns the labels of each selected container after relabelling. namespaces
// holds the labels of all existing namespaces.
func selectContainers(selections []podSelection, pods []*corev1.Pod, namespaces map[string]kube.Set) (out []telemetry.Labels) {
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, c := range selections {
		for _, p := range pods {
			namespaceLabels, exists := namespaces[p.Namespace]
			isAllowed := exists && (c.onlyNamespace == "" || c.onlyNamespace == p.Namespace)
			if !isAllowed || !c.namespaces.Matches(namespaceLabels) || !c.pods.Matches(kube.Set(p.Labels)) {
				continue
			}

			pod := podLabels(p)
			for _, x := range listContainers(p) {
				b.Reset(pod)
				for name, value := range map[string]string{
					"__pod_namespace__":            p.Namespace,
					"__pod_name__":                 p.Name,
					"__pod_uid__":                  string(p.UID),
					"__pod_container_name__":       x.Name,
					prefix + "container_name":      x.Name,
					prefix + "container_image":     x.Image,
					prefix + "container_init":      strconv.FormatBool(x.init),
					prefix + "container_id":        x.id,
					prefix + "container_ephemeral": x.ephemeral,
				} {
					b.Set(name, telemetry.Text(value))
				}

				if !relabel.ProcessBuilder(b, c.rules...) {
					continue
				}
				if b.Get("job") == "" {
					b.Set("job", c.job)
				}
				if c.onlyNamespace != "" {
					b.Set("__pod_namespace__", p.Namespace) // selects the log that is read
					b.Set(telemetry.NamespaceLabel, p.Namespace)
				}
				out = append(out, telemetry.RenameTenantLabel(b.Labels()))
			}
		}
	}
	return out
}

const prefix = "__meta_kubernetes_pod_"

// podLabels returns the labels that all containers of a pod share.
func podLabels(p *corev1.Pod) telemetry.Labels {
	b := labels.NewBuilder(labels.EmptyLabels())
	put := func(name, value string) { b.Set(name, telemetry.Text(value)) }
	put("__meta_kubernetes_namespace", p.Namespace)
	put(prefix+"name", p.Name)
	put(prefix+"uid", string(p.UID))
	put(prefix+"ip", p.Status.PodIP)
	put(prefix+"host_ip", p.Status.HostIP)
	put(prefix+"node_name", p.Spec.NodeName)
	put(prefix+"phase", string(p.Status.Phase))

	put(prefix+"ready", "unknown")
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			put(prefix+"ready", strings.ToLower(string(c.Status)))
		}
	}

	if owner := metav1.GetControllerOf(p); owner != nil {
		put(prefix+"controller_kind", owner.Kind)
		put(prefix+"controller_name", owner.Name)
	}

	for kind, set := range map[string]map[string]string{"label": p.Labels, "annotation": p.Annotations} {
		for name, value := range set {
			name = strutil.SanitizeLabelName(name)
			put(prefix+kind+"_"+name, value)
			put(prefix+kind+"present_"+name, "true")
		}
	}
	return b.Labels()
}

// A podLogsContainer combines the specification and status of a pod's container.
type podLogsContainer struct {
	corev1.Container
	id        string // ID of the current instance; empty if unknown
	init      bool
	ephemeral string // "true" for an ephemeral container, otherwise empty
}

// listContainers returns the init, regular and ephemeral containers of a pod, in that order.
func listContainers(p *corev1.Pod) (list []podLogsContainer) {
	add := func(specs []corev1.Container, statuses []corev1.ContainerStatus, init bool) {
		for _, c := range specs {
			x := podLogsContainer{Container: c, init: init}
			for _, s := range statuses {
				if s.Name == c.Name {
					x.id = s.ContainerID
				}
			}
			list = append(list, x)
		}
	}

	add(p.Spec.InitContainers, p.Status.InitContainerStatuses, true)
	add(p.Spec.Containers, p.Status.ContainerStatuses, false)

	known := len(list)
	for _, c := range p.Spec.EphemeralContainers {
		spec := corev1.Container(c.EphemeralContainerCommon)
		add([]corev1.Container{spec}, p.Status.EphemeralContainerStatuses, false)
	}
	for i := range list[known:] {
		list[known+i].ephemeral = "true"
	}
	return list
}
