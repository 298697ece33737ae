package kubepods

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestReadyLabelHasEveryStatus(t *testing.T) {
	for status, want := range map[corev1.ConditionStatus]string{"True": "true", "False": "false", "Unknown": "unknown"} {
		pod := &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: status}}}}
		if got := podLabels(pod).Get(prefix + "ready"); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
