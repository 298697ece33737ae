package status

import "time"

// A Host is a Kubernetes node on which divvy's DaemonSet should run a pod.
type Host struct {
	Name  string
	Since time.Time // the last change of its pod's readiness, or else the creation of the pod or the host

	// The other fields describe its pod. They are zero if it has none.
	Pod       string
	IP        string
	State     string // as in kubectl get pods, such as ImagePullBackOff
	IsReady   bool
	IsFailing bool // State is none that a pod passes when it starts or stops
	IsAgent   bool // the pod is no member of the cluster
}
