package watch

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// The attribute container.image.repo_digests is derived from the image ID.
func TestTrimmedStatusKeepsTheImageID(t *testing.T) {
	got := trimStatuses([]corev1.ContainerStatus{{Name: "app", ContainerID: "1", ImageID: "app@sha256:0f", Ready: true}})
	if want := []corev1.ContainerStatus{{Name: "app", ContainerID: "1", ImageID: "app@sha256:0f"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}
