//go:build never

package kubestate

import _ "k8s.io/kube-state-metrics/v2"
