package testbed

import "fmt"

// A podFamily is a metric family with one series per pod and label value. If values is empty, each
// pod has one series without the label.
type podFamily struct {
	name, metricType string
	label            string
	values           []string
}

// podFamilies returns a subset of the pod metrics of kube-state-metrics: 25 series per pod.
func podFamilies() []podFamily {
	conditions := []string{"true", "false", "unknown"}
	return []podFamily{
		{"kube_pod_info", "gauge", "node", []string{"ip-10-0-112-34.eu-west-1.compute.internal"}},
		{"kube_pod_start_time", "gauge", "", nil},
		{"kube_pod_owner", "gauge", "owner_kind", []string{"ReplicaSet"}},
		{"kube_pod_status_phase", "gauge", "phase", []string{"Pending", "Succeeded", "Failed", "Unknown", "Running"}},
		{"kube_pod_status_ready", "gauge", "condition", conditions},
		{"kube_pod_status_scheduled", "gauge", "condition", conditions},
		{"kube_pod_container_info", "gauge", "image", []string{"registry.example.com/shop/cart:v1.24.3"}},
		{"kube_pod_container_status_ready", "gauge", "container", []string{"cart", "proxy"}},
		{"kube_pod_container_status_restarts_total", "counter", "container", []string{"cart", "proxy"}},
		{"kube_pod_container_resource_requests", "gauge", "resource", []string{"cpu", "memory"}},
		{"kube_pod_container_resource_limits", "gauge", "resource", []string{"cpu", "memory"}},
		{"kube_pod_restart_policy", "gauge", "type", []string{"Always"}},
		{"kube_pod_created", "gauge", "", nil},
	}
}

// writePodFamilies writes the families in sequence, each with all pods, like kube-state-metrics. A
// replaced pod keeps its position.
func (r *renderer) writePodFamilies(target string) {
	families := podFamilies()
	perPod := 0
	for _, f := range families {
		perPod += max(1, len(f.values))
	}
	pods := (r.remaining + perPod - 1) / perPod

	for _, f := range families {
		r.writeFamilyHeader(f.name, f.metricType, "What the API server says of a pod.")
		for pod := range pods {
			if len(f.values) == 0 {
				r.writePodSample(f.name, "", target, pod)
			}
			for _, v := range f.values {
				r.writePodSample(f.name, fmt.Sprintf(",%s=%q", f.label, v), target, pod)
			}
		}
	}
}

// writePodSample writes one line, if the target has a series left.
//
//	kube_pod_info{namespace="shop-3",pod="cart-t0000-00042-0007",uid="…-0007",…} 1
//	                                                       └──┘ renewals   └──┘
func (r *renderer) writePodSample(name, label, target string, pod int) {
	if r.remaining == 0 {
		return
	}

	r.startSample(name)
	r.text = fmt.Appendf(r.text, `{namespace="shop-%d",pod="cart-%s-%05d-`, pod%40, target, pod)
	r.writeRenewalCount(pod)
	r.text = fmt.Appendf(r.text, `",uid="8f14e45f-ceea-467f-a9d1-%06d-`, pod)
	r.writeRenewalCount(pod)
	r.text = fmt.Appendf(r.text, `"%s} `, label)
	r.writeValue()
	r.text = append(r.text, '\n')
}

// writeRenewalCount writes how often a pod has been replaced.
func (r *renderer) writeRenewalCount(pod int) {
	s := digitRun{at: len(r.text), width: 4, step: 1, every: r.renew}
	r.text = append(r.text, "0000"...)
	if r.renew > 0 {
		s.phase = uint64(pod) % r.renew
		r.digitRuns = append(r.digitRuns, s)
	}
}
