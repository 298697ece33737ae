package watch

import (
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// A PodLogs is Grafana's custom resource that selects pods for log collection and sets their
// labels.
type PodLogs struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              PodLogsSpec `json:"spec"`
}

// PodLogsSpec is the specification of a PodLogs.
type PodLogsSpec struct {
	Selector          metav1.LabelSelector         `json:"selector"`
	NamespaceSelector metav1.LabelSelector         `json:"namespaceSelector"`
	Relabelings       []monitoringv1.RelabelConfig `json:"relabelings,omitempty"`
}

// DeepCopyObject returns p itself, because it is never modified.
func (p *PodLogs) DeepCopyObject() runtime.Object { return p }
