package args

// Isolation has the arguments that restrict pods and objects to their namespace. It converts to kube.Isolation.
type Isolation struct {
	Enabled bool     `alloy:"enforce_namespace,attr,optional"`
	Trusted []string `alloy:"trusted_namespaces,attr,optional"`
}
