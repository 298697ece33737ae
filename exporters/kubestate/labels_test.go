package kubestate

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	kuberesource "k8s.io/apimachinery/pkg/api/resource"
)

// formatSeries returns the page of one object.
func formatSeries(t *testing.T, s Settings, resource string, object any) string {
	t.Helper()
	s.Resources = []string{resource}
	r := buildResources(s)[resource]

	var text strings.Builder
	page := Page{r.headers, []*entry{{block: r.encodeSeries(object, nil)}}}
	if err := page.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestSeriesKeepTheirLabels(t *testing.T) {
	f := func(resource string, object any, want string) {
		t.Helper()
		if got := formatSeries(t, Settings{}, resource, object); !strings.Contains(got, "\n"+want+"\n") {
			t.Errorf("the page lacks %s:\n%s", want, got)
		}
	}

	cpu := corev1.ResourceList{"cpu": kuberesource.MustParse("2")}
	pod := &corev1.Pod{ObjectMeta: newMeta("a", "b"), Spec: corev1.PodSpec{
		NodeName:       "n1",
		InitContainers: []corev1.Container{{Name: "c", Resources: corev1.ResourceRequirements{Limits: cpu, Requests: cpu}}},
		ResourceClaims: []corev1.PodResourceClaim{
			{Name: "x", ResourceClaimName: new("gpu")},
			{Name: "y", ResourceClaimTemplateName: new("gpus")},
		},
	}}
	const ofPod = `{namespace="a",pod="b",uid="ab",`
	f("pods", pod, `kube_pod_init_container_resource_limits`+ofPod+`container="c",resource="cpu",unit="core",node="n1",shard=""} 2`)
	f("pods", pod, `kube_pod_init_container_resource_requests`+ofPod+`container="c",resource="cpu",unit="core",node="n1",shard=""} 2`)
	f("pods", pod, `kube_pod_resourceclaim_info`+ofPod+`claim_name="x",resourceclaim_name="gpu",resourceclaim_template_name="",shard=""} 1`)
	f("pods", pod, `kube_pod_resourceclaim_info`+ofPod+`claim_name="y",resourceclaim_name="",resourceclaim_template_name="gpus",shard=""} 1`)

	account := &corev1.ServiceAccount{ObjectMeta: newMeta("a", "b"), Secrets: []corev1.ObjectReference{{Name: "token"}}}
	f("serviceaccounts", account, `kube_serviceaccount_secret{namespace="a",serviceaccount="b",name="token",uid="ab",shard=""} 1`)
	f("serviceaccounts", account, `kube_serviceaccount_info{namespace="a",serviceaccount="b",uid="ab",automount_token="",shard=""} 1`)
}

// This annotation repeats the whole object, with the data of a Secret.
func TestLastAppliedConfigurationNeedsItsExactName(t *testing.T) {
	secret := &corev1.Secret{ObjectMeta: newMeta("a", "b")}
	secret.Annotations[corev1.LastAppliedConfigAnnotation] = "password"

	f := func(want bool, names ...string) {
		t.Helper()
		page := formatSeries(t, Settings{Annotations: map[string][]string{"secrets": names}}, "secrets", secret)
		if strings.Contains(page, `"password"`) != want || !strings.Contains(page, "annotation_note=") {
			t.Errorf("%q:\n%s", names, page)
		}
	}
	f(false, "*")
	f(false, "note", "kubectl.*")
	f(true, corev1.LastAppliedConfigAnnotation, "*")
}
