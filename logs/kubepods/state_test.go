package kubepods

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

func TestSidecarIsNotCompletedAfterASuccessfulExit(t *testing.T) {
	f := func(policy *corev1.ContainerRestartPolicy, phase corev1.PodPhase, want bool) {
		t.Helper()
		exited := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ContainerID: "1"}}
		pod := &corev1.Pod{
			Spec:   corev1.PodSpec{InitContainers: []corev1.Container{{Name: "proxy", RestartPolicy: policy}}},
			Status: corev1.PodStatus{Phase: phase, InitContainerStatuses: []corev1.ContainerStatus{{Name: "proxy", State: exited}}},
		}
		if s, _ := stateOf(pod, "proxy", time.Now()); s.completed != want {
			t.Errorf("completed is %t; want %t", s.completed, want)
		}
	}
	always := new(corev1.ContainerRestartPolicyAlways)
	f(nil, corev1.PodRunning, true)
	f(always, corev1.PodRunning, false)
	f(always, corev1.PodSucceeded, true)
}
