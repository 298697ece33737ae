// Package kubetest runs a real Kubernetes API server for tests: kube-apiserver from conda-forge and
// etcd built from Go modules, as processes on loopback.
//
//	test ──► Server ──► kube-apiserver ──► etcd
//	  │                     ▲
//	  └──► code under test ─┘   with a kubeconfig file or a rest.Config
//
// There is no scheduler and no controller, and a Kubelet only serves logs. The test sets the node
// and status of each Pod, writes EndpointSlices, and empties namespaces with DeleteNamespace.
// Authorisation uses RBAC, so an account has only the permissions of the roles bound to it.
//
// The programs are installed once, with micromamba and Go, and kept in e2e/kubeserver/.cache. The
// test fails if they cannot be installed.
//
// Invariant: a Server belongs to one test and stops with it. On Linux, no process is left behind
// even if the test crashes.
//
// Invariant: the servers listen only on loopback.
//
// Start takes about eight seconds, mostly CPU time on one core. Tests that do not stop the server
// should share one, and use separate namespaces.
package kubetest
