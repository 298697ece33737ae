package args

import (
	"errors"
	"maps"
	"net/http"

	"github.com/grafana/alloy/syntax/alloytypes"
	"golang.org/x/net/http/httpguts"
)

// Prometheus' client cannot set the header Host, so Validate rejects it in http_headers. A component
// that sets it by itself uses the methods of this file.

func isHostHeader(name string) bool { return http.CanonicalHeaderKey(name) == "Host" }

// listHosts returns the values of the header Host.
func (c *HTTPClient) listHosts() (hosts []string) {
	for name, values := range c.Headers {
		if !isHostHeader(name) {
			continue
		}
		for _, value := range values {
			hosts = append(hosts, string(trimLineBreaks(value)))
		}
	}
	return hosts
}

// Host returns the value of the header Host, or "".
func (c *HTTPClient) Host() string {
	if hosts := c.listHosts(); len(hosts) > 0 {
		return hosts[0]
	}
	return ""
}

// ValidateHost reports an invalid header Host.
func (c *HTTPClient) ValidateHost() error {
	if len(c.listHosts()) > 1 || !httpguts.ValidHostHeader(c.Host()) {
		return errors.New(`http_headers must have one value for Host, such as ["shop.example:8080"]`)
	}
	return nil
}

// WithoutHost returns a copy of c without the header Host.
func (c *HTTPClient) WithoutHost() *HTTPClient {
	rest := *c
	rest.Headers = maps.Clone(c.Headers)
	maps.DeleteFunc(rest.Headers, func(name string, _ []alloytypes.Secret) bool { return isHostHeader(name) })
	return &rest
}
