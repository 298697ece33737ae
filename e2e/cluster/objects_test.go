package cluster

import (
	"fmt"
	"slices"
)

// An object is a part of a Kubernetes object that a test creates.
type object = map[string]any

// A pod has the fields of a Pod that the tests read.
type pod struct {
	Metadata struct {
		Name, Namespace, UID string
		DeletionTimestamp    string
	}
	Spec struct {
		NodeName   string
		Containers []struct{ Image string }
		Volumes    []struct{ HostPath struct{ Path string } }
	}
	Status struct {
		Phase, PodIP      string
		ContainerStatuses []containerStatus
	}
}

type containerStatus struct {
	ContainerID  string // containerd://ID
	Ready        bool
	RestartCount int
}

// container returns the status of the pod's only container.
func (p pod) container() containerStatus {
	if len(p.Status.ContainerStatuses) == 0 {
		return containerStatus{}
	}
	return p.Status.ContainerStatuses[0]
}

func (p pod) isReady() bool { return p.container().Ready && p.Metadata.DeletionTimestamp == "" }

// incarnation identifies one run of the pod's container.
func (p pod) incarnation() string {
	return fmt.Sprintf("%s-%.8s-%d", p.Metadata.Name, p.Metadata.UID, p.container().RestartCount)
}

func (p pod) path() string { return podsPath(p.Metadata.Namespace) + "/" + p.Metadata.Name }

// proxyPath returns the path at which the API server forwards requests to a port of the pod.
func (p pod) proxyPath(port int, path string) string {
	return fmt.Sprintf("%s:%d/proxy%s", p.path(), port, path)
}

func podsPath(namespace string) string { return "/api/v1/namespaces/" + namespace + "/pods" }

type taint struct{ Effect string }

// findWorkers returns three nodes that accept pods. A node that is not ready has a taint.
func findWorkers() (names []string, err error) {
	var nodes struct {
		Items []struct {
			Metadata struct{ Name string }
			Spec     struct{ Taints []taint }
		}
	}
	if err := api.get("/api/v1/nodes", &nodes); err != nil {
		return nil, fmt.Errorf("list the nodes of the cluster in KUBECONFIG: %w", err)
	}

	rejectsPods := func(t taint) bool { return t.Effect != "PreferNoSchedule" }
	for _, node := range nodes.Items {
		if !slices.ContainsFunc(node.Spec.Taints, rejectsPods) {
			names = append(names, node.Metadata.Name)
		}
	}

	if len(names) < 3 {
		return nil, fmt.Errorf("find three nodes without taints: there are only %q", names)
	}
	return names[:3], nil
}
