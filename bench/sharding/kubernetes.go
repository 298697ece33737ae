package main

import (
	"fmt"
	"log"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/divvy-collector/divvy/bench/internal/kubeobjects"
	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func (o options) buildLayout() kubeobjects.Layout {
	return kubeobjects.Layout{Namespaces: 20, Hosts: o.hosts, Pods: o.pods}
}

// account is the service account of the collectors. Unlike the administrator, it is subject to the
// API server's flow control.
const account = `
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: monitoring, name: collector}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: collector}
rules: [{apiGroups: [""], resources: [pods, nodes, namespaces], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: collector}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: collector}
subjects: [{kind: ServiceAccount, namespace: monitoring, name: collector}]
`

// startKubernetes starts an API server and creates the nodes and the running pods.
func startKubernetes(tb testing.TB, o options) *kubetest.Server {
	testenv.EnableIntegration()
	s := kubetest.Start(tb)
	start := time.Now()
	s.AddNamespace("monitoring", nil)
	s.Apply(account)
	log.Printf("creating %d pods", o.pods)
	o.buildLayout().Create(tb.Context(), s)
	log.Printf("created %d hosts and %d pods in %.1f s; the API server has used %.1f s of CPU",
		o.hosts, o.pods, time.Since(start).Seconds(), s.CPU().Seconds())
	return s
}

// updatePods changes an annotation of o.churn pods, which are spread evenly over the hosts. The
// labels of their targets stay the same after relabelling.
func updatePods(tb testing.TB, s *kubetest.Server, o options) {
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"example.org/updated": %q}}}`, time.Now().Format(time.RFC3339))
	s.Each(o.churn, func(n int) error {
		pod := o.buildLayout().MakePodMeta(n)
		_, err := s.Client().CoreV1().Pods(pod.Namespace).Patch(tb.Context(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	})
}
