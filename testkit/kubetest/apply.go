package kubetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	crd "github.com/prometheus-operator/prometheus-operator/example"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
)

// Parse returns the objects of manifests, as kubectl reads them.
func Parse(manifests []byte) ([]*unstructured.Unstructured, error) {
	var all []*unstructured.Unstructured
	in := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(manifests), 4096)
	for {
		o := &unstructured.Unstructured{}
		switch err := in.Decode(o); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, fmt.Errorf("read manifests: %w", err)
		case o.Object != nil:
			all = append(all, o)
		}
	}
}

// MustParse parses a manifest, and panics unless it has exactly one object.
func MustParse(manifest string) *unstructured.Unstructured {
	all, err := Parse([]byte(manifest))
	if err != nil || len(all) != 1 {
		panic(fmt.Sprintf("BUG: %d objects, %v in %s", len(all), err, manifest))
	}
	return all[0]
}

// Apply creates or updates the objects in manifests, like kubectl apply --server-side. Unknown
// fields are rejected.
func (s *Server) Apply(manifests string) {
	s.t.Helper()
	all, err := Parse([]byte(manifests))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, o := range all {
		if err := s.TryApply(o); err != nil {
			s.t.Fatal(err)
		}
	}
}

// TryApply applies one object, and returns an error instead of failing the test.
func (s *Server) TryApply(o *unstructured.Unstructured) error {
	r, err := s.resourceClient(o)
	if err != nil {
		return err
	}
	_, err = r.Apply(s.t.Context(), o.GetName(), o, metav1.ApplyOptions{FieldManager: "kubetest", Force: true})
	if err != nil {
		return fmt.Errorf("apply %s %s/%s: %w", o.GetKind(), o.GetNamespace(), o.GetName(), err)
	}
	return nil
}

// Delete removes an object. It uses only the type, namespace and name of o.
func (s *Server) Delete(o *unstructured.Unstructured) {
	s.t.Helper()
	r, err := s.resourceClient(o)
	if err == nil {
		err = r.Delete(s.t.Context(), o.GetName(), metav1.DeleteOptions{})
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// DeleteMonitor removes a PodMonitor, ServiceMonitor, Probe or ScrapeConfig.
func (s *Server) DeleteMonitor(kind, namespace, name string) {
	s.t.Helper()
	version := "monitoring.coreos.com/v1"
	if kind == "ScrapeConfig" {
		version += "alpha1"
	}
	o := &unstructured.Unstructured{}
	o.SetAPIVersion(version)
	o.SetKind(kind)
	o.SetNamespace(namespace)
	o.SetName(name)
	s.Delete(o)
}

// resourceClient returns a client for the kind of o, in its namespace if it has one. The resource
// name is guessed by adding s or es, which works for the kinds used here.
func (s *Server) resourceClient(o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	gv, err := schema.ParseGroupVersion(o.GetAPIVersion())
	if err != nil {
		return nil, fmt.Errorf("read version of %s %s: %w", o.GetKind(), o.GetName(), err)
	}
	plural, _ := meta.UnsafeGuessKindToResource(gv.WithKind(o.GetKind()))
	if o.GetKind() == "PodLogs" {
		plural.Resource = "podlogs" // the only kind that is already a plural
	}
	if o.GetNamespace() == "" {
		return s.dynamic.Resource(plural), nil
	}
	return s.dynamic.Resource(plural).Namespace(o.GetNamespace()), nil
}

// operatorResources are the resources of prometheus-operator that components read.
var operatorResources = []string{"podmonitors", "servicemonitors", "probes", "scrapeconfigs", "prometheusrules", "alertmanagerconfigs"}

// InstallMonitors installs prometheus-operator's CRDs for PodMonitors, ServiceMonitors, Probes,
// ScrapeConfigs, PrometheusRules and AlertmanagerConfigs, and waits until they are served.
func (s *Server) InstallMonitors() {
	s.t.Helper()
	var text bytes.Buffer
	if err := crd.PrintAll(&text); err != nil {
		s.t.Fatal(err)
	}
	for doc := range strings.SplitSeq(text.String(), "\n---\n") {
		for _, name := range operatorResources {
			if strings.Contains(doc, "\n  name: "+name+".monitoring.coreos.com\n") {
				s.Apply(doc)
			}
		}
	}
	for _, name := range operatorResources {
		version := "v1"
		if name == "scrapeconfigs" || name == "alertmanagerconfigs" {
			version = "v1alpha1"
		}
		gvr := schema.GroupVersionResource{Group: "monitoring.coreos.com", Version: version, Resource: name}
		s.WaitUntil(30*time.Second, name+" are served", func() bool {
			_, err := s.dynamic.Resource(gvr).List(context.Background(), metav1.ListOptions{})
			return err == nil
		})
	}
}

// podLogsCRD is a minimal definition of PodLogs.
const podLogsCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: podlogs.monitoring.grafana.com}
spec:
  group: monitoring.grafana.com
  names: {kind: PodLogs, listKind: PodLogsList, plural: podlogs, singular: podlogs}
  scope: Namespaced
  versions:
    - name: v1alpha2
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: {type: object, x-kubernetes-preserve-unknown-fields: true}
`

// InstallPodLogs installs the CRD for PodLogs, and waits until it is served.
func (s *Server) InstallPodLogs() {
	s.t.Helper()
	s.Apply(podLogsCRD)
	gvr := schema.GroupVersionResource{Group: "monitoring.grafana.com", Version: "v1alpha2", Resource: "podlogs"}
	s.WaitUntil(30*time.Second, "podlogs are served", func() bool {
		_, err := s.dynamic.Resource(gvr).List(context.Background(), metav1.ListOptions{})
		return err == nil
	})
}
