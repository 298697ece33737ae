package kubetest_test

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The tests of other packages rely on these features.
func TestServerSupportsObjectsRBACAndRestart(t *testing.T) {
	start := time.Now()
	s := kubetest.Start(t)
	t.Logf("ready after %s", time.Since(start))
	s.AddNamespace("shop", nil)
	s.InstallMonitors()
	t.Logf("with monitors after %s", time.Since(start))
	s.Apply(monitor)
	s.SetPod(kubetest.Pod{Namespace: "shop", Name: "a", IP: "10.0.0.1", Ports: map[string]int32{"http": 80}})
	s.SetPod(kubetest.Pod{Namespace: "shop", Name: "a", IP: "10.0.0.1", Unready: true, Labels: map[string]string{"app": "web"}})

	pods := s.Client().CoreV1().Pods("shop")
	got, err := pods.Get(t.Context(), "a", metav1.GetOptions{})
	if err != nil || got.Status.PodIP != "10.0.0.1" || got.Labels["app"] != "web" {
		t.Errorf("the pod is %+v, %v", got, err)
	}
	s.Apply(account)
	c, err := kubernetes.NewForConfig(s.ConfigOf(s.Token("shop", "reader")))
	if err != nil {
		t.Fatal(err)
	}

	// The authorizer learns of the role from a watch, so it lags behind Apply.
	s.WaitUntil(time.Minute, "the role allows a list of pods", func() bool {
		_, err := c.CoreV1().Pods("shop").List(t.Context(), metav1.ListOptions{})
		return err == nil
	})
	if _, err := c.CoreV1().Secrets("shop").List(t.Context(), metav1.ListOptions{}); !apierrors.IsForbidden(err) {
		t.Errorf("a request that no role allows returns %v", err)
	}

	s.Stop()
	if _, err := pods.Get(t.Context(), "a", metav1.GetOptions{}); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("a stopped server gives %v", err)
	}
	start = time.Now()
	s.Restart()
	t.Logf("ready again after %s", time.Since(start))
	if _, err := pods.Get(t.Context(), "a", metav1.GetOptions{}); err != nil {
		t.Errorf("after the outage: %v", err)
	}
	before := s.CountListsAndWatches("pods")
	for range 3 {
		if _, err := pods.List(t.Context(), metav1.ListOptions{}); err != nil {
			t.Error(err)
		}
	}
	if n := s.CountListsAndWatches("pods") - before; n != 3 {
		t.Errorf("%d lists were counted; want 3", n)
	}
	s.DeleteNamespace("shop")
	if _, err := s.Client().CoreV1().Namespaces().Get(t.Context(), "shop", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("a deleted namespace returns %v", err)
	}
}

const monitor = `
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {namespace: shop, name: web}
spec:
  selector: {matchLabels: {app: web}}
  podMetricsEndpoints: [{port: http}]
`

const account = `
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: shop, name: reader}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {namespace: shop, name: reader}
rules: [{apiGroups: [""], resources: [pods], verbs: [list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {namespace: shop, name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
subjects: [{kind: ServiceAccount, namespace: shop, name: reader}]
`
