package targets

import (
	"net"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/util/strutil"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// metaPrefix is the prefix of all Kubernetes meta labels.
const metaPrefix = model.MetaLabelPrefix + "kubernetes_"

// BuildPod returns the targets of a pod's containers, followed by the targets of its init containers.
// A pod without an IP address has none.
func BuildPod(pod *corev1.Pod) []model.LabelSet {
	targets := listPorts(pod)
	shared := podLabels(pod)
	for i, own := range targets {
		targets[i] = shared.Merge(own)
	}
	return targets
}

// listPorts returns the labels that differ between the targets of a pod.
func listPorts(pod *corev1.Pod) (out []model.LabelSet) {
	if pod.Status.PodIP == "" {
		return nil
	}

	add := func(list []corev1.Container, states []corev1.ContainerStatus, isInit bool) {
		for i := range list {
			own := containerLabels(&list[i], states, isInit)
			for _, address := range portLabels(&list[i], pod.Status.PodIP) {
				out = append(out, own.Merge(address))
			}
		}
	}
	add(pod.Spec.Containers, pod.Status.ContainerStatuses, false)
	add(pod.Spec.InitContainers, pod.Status.InitContainerStatuses, true)
	return out
}

// podLabels returns the labels that all targets of the pod have.
func podLabels(pod *corev1.Pod) model.LabelSet {
	out := model.LabelSet{
		metaPrefix + "namespace":     model.LabelValue(pod.Namespace),
		metaPrefix + "pod_name":      model.LabelValue(pod.Name),
		metaPrefix + "pod_ip":        model.LabelValue(pod.Status.PodIP),
		metaPrefix + "pod_ready":     podReadiness(pod),
		metaPrefix + "pod_phase":     model.LabelValue(pod.Status.Phase),
		metaPrefix + "pod_node_name": model.LabelValue(pod.Spec.NodeName),
		metaPrefix + "pod_host_ip":   model.LabelValue(pod.Status.HostIP),
		metaPrefix + "pod_uid":       model.LabelValue(pod.UID),
	}

	addMapLabels(out, "pod_label", pod.Labels)
	addMapLabels(out, "pod_annotation", pod.Annotations)
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		addIfNotEmpty(out, "pod_controller_kind", owner.Kind)
		addIfNotEmpty(out, "pod_controller_name", owner.Name)
	}
	return out
}

// addMapLabels adds a value label and a "present" label for each entry. Characters that are invalid
// in a label name become underscores.
func addMapLabels(out model.LabelSet, kind string, entries map[string]string) {
	for name, value := range entries {
		name = strutil.SanitizeLabelName(name)
		out[model.LabelName(metaPrefix+kind+"_"+name)] = model.LabelValue(value)
		out[model.LabelName(metaPrefix+kind+"present_"+name)] = "true"
	}
}

func addIfNotEmpty(out model.LabelSet, name, value string) {
	if value != "" {
		out[model.LabelName(metaPrefix+name)] = model.LabelValue(value)
	}
}

// podReadiness returns true, false or unknown.
func podReadiness(pod *corev1.Pod) model.LabelValue {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return model.LabelValue(strings.ToLower(string(c.Status)))
		}
	}
	return "unknown"
}

// containerLabels returns the labels that all ports of a container have.
func containerLabels(c *corev1.Container, states []corev1.ContainerStatus, isInit bool) model.LabelSet {
	out := model.LabelSet{
		metaPrefix + "pod_container_name":  model.LabelValue(c.Name),
		metaPrefix + "pod_container_image": model.LabelValue(c.Image),
		metaPrefix + "pod_container_id":    "",
		metaPrefix + "pod_container_init":  model.LabelValue(strconv.FormatBool(isInit)),
	}

	for i := range states {
		if states[i].Name == c.Name {
			out[metaPrefix+"pod_container_id"] = model.LabelValue(states[i].ContainerID)
			break
		}
	}
	return out
}

// portLabels returns the labels of each port of a container, or only the pod's address if the
// container declares no ports.
func portLabels(c *corev1.Container, ip string) []model.LabelSet {
	if len(c.Ports) == 0 {
		return []model.LabelSet{{model.AddressLabel: model.LabelValue(ip)}}
	}

	var out []model.LabelSet
	for _, p := range c.Ports {
		port := strconv.FormatInt(int64(p.ContainerPort), 10)
		out = append(out, model.LabelSet{
			model.AddressLabel:                         model.LabelValue(net.JoinHostPort(ip, port)),
			metaPrefix + "pod_container_port_name":     model.LabelValue(p.Name),
			metaPrefix + "pod_container_port_number":   model.LabelValue(port),
			metaPrefix + "pod_container_port_protocol": model.LabelValue(p.Protocol),
		})
	}
	return out
}
