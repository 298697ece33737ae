package kubestate

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/kube-state-metrics/v2/pkg/metric"
	generator "k8s.io/kube-state-metrics/v2/pkg/metric_generator"
)

// addStableLabels makes a generator write the labels of kube-state-metrics 2.20 that later versions
// omit or name differently. Users' queries depend on them.
func addStableLabels(f *generator.FamilyGenerator) {
	switch {
	case f.Name == "kube_pod_init_container_resource_limits", f.Name == "kube_pod_init_container_resource_requests":
		editSeries(f, func(pod *corev1.Pod, m *metric.Metric) { appendLabel(m, "node", pod.Spec.NodeName) })

	case strings.HasPrefix(f.Name, "kube_serviceaccount_") && f.Name != "kube_serviceaccount_info":
		editSeries(f, func(account *corev1.ServiceAccount, m *metric.Metric) { appendLabel(m, "uid", string(account.UID)) })

	case f.Name == "kube_pod_resourceclaim_info":
		editSeries(f, func(_ *corev1.Pod, m *metric.Metric) {
			m.LabelKeys = []string{"claim_name", "resourceclaim_name", "resourceclaim_template_name"}
		})
	}
}

// editSeries makes f call edit for each series that it generates from an object of type T.
func editSeries[T any](f *generator.FamilyGenerator, edit func(T, *metric.Metric)) {
	generate := f.GenerateFunc
	f.GenerateFunc = func(object any) *metric.Family {
		family := generate(object)
		for _, m := range family.Metrics {
			edit(object.(T), m)
		}
		return family
	}
}

// appendLabel copies the labels of m, because series share them.
func appendLabel(m *metric.Metric, name, value string) {
	m.LabelKeys = append(slices.Clip(m.LabelKeys), name)
	m.LabelValues = append(slices.Clip(m.LabelValues), value)
}
