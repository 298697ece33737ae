package kube

import (
	"net/http"
	"sync"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/divvy-collector/divvy/base/filewatch"
)

// followKubeconfig returns a configuration whose requests use the current credentials of a kubeconfig
// file. client-go follows the files that a kubeconfig names, but not the credentials in it.
func followKubeconfig(path string) (*rest.Config, error) {
	version := filewatch.StatFile(path)
	server, transport, err := loadKubeconfig(path)
	if err != nil {
		return nil, err
	}

	t := &kubeconfigTransport{path: path, server: server, version: version, current: transport}
	return &rest.Config{Host: server, Transport: t}, nil
}

func loadKubeconfig(path string) (server string, _ http.RoundTripper, _ error) {
	cfg, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		return "", nil, err
	}
	address, _, err := rest.DefaultServerUrlFor(cfg)
	if err != nil {
		return "", nil, err
	}

	transport, err := rest.TransportFor(cfg)
	return address.String(), transport, err
}

type kubeconfigTransport struct {
	path   string
	server string

	mu      sync.Mutex
	version filewatch.Version // of the file when it was last usable
	current http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *kubeconfigTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.loadTransport().RoundTrip(r)
}

// WrappedRoundTripper lets client-go close idle connections and cancel requests.
func (t *kubeconfigTransport) WrappedRoundTripper() http.RoundTripper { return t.loadTransport() }

// loadTransport reads the file if it has changed. It keeps the previous transport while the file is unusable.
func (t *kubeconfigTransport) loadTransport() http.RoundTripper {
	t.mu.Lock()
	defer t.mu.Unlock()

	version := filewatch.StatFile(t.path)
	if version == t.version {
		return t.current
	}

	server, transport, err := loadKubeconfig(t.path)
	if err != nil {
		return t.current
	}

	t.version = version
	if server == t.server { // after "kubectl config use-context", the credentials are for another cluster
		t.current = transport
	}
	return t.current
}
