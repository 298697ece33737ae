package kube

import "slices"

// An Isolation decides which namespaces may produce only data of their own. The zero value restricts none.
type Isolation struct {
	Enabled bool
	Trusted []string // namespaces that may describe others
}

// Restricts reports whether the pods and objects of a namespace are restricted to it.
func (i Isolation) Restricts(namespace string) bool {
	return i.Enabled && !slices.Contains(i.Trusted, namespace)
}
