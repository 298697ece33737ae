package kubernetes

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube"
)

// A Client configures the connection to the API server. At most one of APIServer and KubeConfig may
// be set. With neither, the address and credentials come from the service account of the
// collector's pod.
type Client struct {
	APIServer  args.URL        `alloy:"api_server,attr,optional" check:"optional url"`
	KubeConfig string          `alloy:"kubeconfig_file,attr,optional"` // also provides the credentials
	HTTP       args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the HTTP client defaults.
func (c *Client) SetToDefault() {
	*c = Client{}
	c.HTTP.SetToDefault()
}

// Validate reports conflicting server settings, and HTTP client arguments that are invalid or would
// have no effect.
func (c *Client) Validate() error {
	var unset args.HTTPClient
	unset.SetToDefault()

	var unusedErr error
	switch custom := !reflect.DeepEqual(c.HTTP, unset); {
	case c.KubeConfig != "" && custom:
		unusedErr = errors.New("kubeconfig_file already configures the connection: remove the HTTP client's arguments, or use api_server")
	case c.APIServer == "" && custom:
		unusedErr = errors.New("the HTTP client's arguments need api_server: without it the pod's service account is used")
	}

	return errors.Join(c.ValidateServer(), unusedErr)
}

// ValidateServer is like Validate, but allows HTTP client arguments that have no effect.
func (c *Client) ValidateServer() error {
	errs := []error{c.HTTP.Validate()}
	if c.APIServer != "" && c.KubeConfig != "" {
		errs = append(errs, errors.New("api_server and kubeconfig_file exclude each other"))
	}
	return errors.Join(errs...)
}

// InPod reports whether the pod's service account is used.
func (c *Client) InPod() bool { return c.APIServer == "" && c.KubeConfig == "" }

// Server returns the URL for the Prometheus libraries; empty if there is none.
func (c *Client) Server() config.URL {
	if c.APIServer == "" {
		return config.URL{}
	}

	u, err := c.APIServer.Parse()
	if err != nil {
		panic(fmt.Sprintf("BUG: the URL of an API server that was not validated: %v", err))
	}
	return config.URL{URL: u}
}

// Kube converts c to the client configuration of package kube.
func (c *Client) Kube() kube.Config {
	return kube.Config{
		File:   c.KubeConfig,
		Server: string(c.APIServer),
		HTTP:   c.HTTP.Prometheus(),
	}
}
