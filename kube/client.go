// Package kube connects components to the API server of a Kubernetes cluster.
//
// There are three ways to locate the server, in order of precedence:
//
//	Config.File    a kubeconfig file, which also holds the credentials
//	Config.Server  a URL, with the HTTP client of Config
//	neither        the service account of the pod that this runs in
//
// The error for a rejected request names the verb, the resource, the namespace and the object. The
// server's own message follows, which names the user.
//
// Invariant: a client does not connect before its first request, and keeps no goroutine between
// requests.
//
// Watches are implemented by kube/watch and Prometheus' discovery. The function May diagnoses a
// watch that finds no objects.
package kube

import (
	"fmt"
	"os"
	"strings"

	"github.com/prometheus/common/config"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// Config holds the address of the API server and the settings for connecting to it.
type Config struct {
	File   string                  // path of a kubeconfig file; empty: none
	Server string                  // http or https URL; empty: none
	HTTP   config.HTTPClientConfig // for Server only
}

// New returns a client that has not connected yet. It reads the configured files or the pod's
// service account files, and returns an error if they are unusable.
func New(c Config) (kubernetes.Interface, error) {
	restConfig, err := c.REST()
	if err != nil {
		return nil, err
	}

	restConfig.QPS = -1 // callers limit their own request rate
	client, err := kubernetes.NewForConfig(restConfig)
	if err != nil {
		return nil, fmt.Errorf("set up Kubernetes client: %w", err)
	}
	return client, nil
}

// REST converts c for callers that create their own clients. It reads the configured files or the
// pod's service account files, and returns an error if they are unusable.
func (c Config) REST() (*rest.Config, error) {
	restConfig, err := c.loadRESTConfig()
	if err != nil {
		return nil, err
	}
	restConfig.UserAgent = "divvy"
	restConfig.Wrap(httpauth.GuardTransport)
	return restConfig, nil
}

func (c Config) loadRESTConfig() (*rest.Config, error) {
	switch {
	case c.File != "":
		restConfig, err := followKubeconfig(c.File)
		if err != nil {
			return nil, fmt.Errorf("read kubeconfig file: %w", err)
		}
		return restConfig, nil
	case c.Server != "":
		transport, err := config.NewRoundTripperFromConfig(c.HTTP, "kubernetes")
		if err != nil {
			return nil, fmt.Errorf("set up HTTP client: %w", err)
		}
		return &rest.Config{Host: c.Server, Transport: transport}, nil
	}

	restConfig, err := rest.InClusterConfig()
	if err != nil {
		return nil, fmt.Errorf("use the pod's service account (set api_server or kubeconfig_file where there is none): %w", err)
	}
	return restConfig, nil
}

// namespaceFile is where a pod finds the name of its own namespace.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// OwnNamespace returns the namespace of the pod that this runs in.
func OwnNamespace() (string, error) {
	text, err := os.ReadFile(namespaceFile)
	if err != nil {
		return "", fmt.Errorf("read own namespace: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}
