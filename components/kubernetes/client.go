package kubernetes

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube"
)

// A Client says where the API server is: at most one of the first two. With
// neither, the service account of the pod that the collector runs in says it,
// and how to authenticate.
type Client struct {
	APIServer  args.URL        `alloy:"api_server,attr,optional" check:"optional url"`
	KubeConfig string          `alloy:"kubeconfig_file,attr,optional"` // says how to authenticate, too
	HTTP       args.HTTPClient `alloy:",squash"`
}

// SetToDefault sets the defaults of every client.
func (c *Client) SetToDefault() {
	*c = Client{}
	c.HTTP.SetToDefault()
}

// Validate requires one way to find the API server, the rules of every client,
// and that no argument of the HTTP client goes without effect.
func (c *Client) Validate() error {
	var unset args.HTTPClient
	unset.SetToDefault()
	var unusedErr error
	switch custom := !reflect.DeepEqual(c.HTTP, unset); {
	case c.KubeConfig != "" && custom:
		unusedErr = errors.New("kubeconfig_file says how to connect: remove the HTTP client's arguments, or use api_server")
	case c.APIServer == "" && custom:
		unusedErr = errors.New("the HTTP client's arguments need api_server: without it the pod's service account is used")
	}
	return errors.Join(c.ValidateServer(), unusedErr)
}

// ValidateServer is Validate, but for arguments of the HTTP client that go
// without effect.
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

// Kube returns what package kube makes clients of.
func (c *Client) Kube() kube.Config {
	return kube.Config{
		File:   c.KubeConfig,
		Server: string(c.APIServer),
		HTTP:   c.HTTP.Prometheus(),
	}
}
