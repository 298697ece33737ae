package lookup

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// endpointsTimeout bounds a call of Config.Endpoints.
const endpointsTimeout = 3 * time.Second

// An EndpointsKey identifies the endpoints of a Kubernetes Service.
type EndpointsKey struct {
	Name      string
	Namespace string // empty: that of this pod
}

// parseService returns the Service that a stands for in a pod, if its host has the form NAME,
// NAME.NAMESPACE or NAME.NAMESPACE.svc[.DOMAIN].
func parseService(a address) (EndpointsKey, bool) {
	_, err := netip.ParseAddr(a.host)
	isIP := err == nil
	if isIP || a.prefix == prefixSRVNoA {
		return EndpointsKey{}, false
	}

	labels := strings.Split(strings.ToLower(strings.TrimSuffix(a.host, ".")), ".")
	// The name of an SRV record begins with the port and the protocol.
	labels = slices.DeleteFunc(labels, func(label string) bool { return strings.HasPrefix(label, "_") })

	switch {
	case len(labels) == 1 && labels[0] != "localhost":
		return EndpointsKey{Name: labels[0]}, true
	case len(labels) == 2, len(labels) > 2 && labels[2] == "svc":
		return EndpointsKey{Name: labels[0], Namespace: labels[1]}, true
	}
	return EndpointsKey{}, false
}

// NamesService reports whether this node runs in a pod and Join has the name of a Service. An
// up-to-date result of Peers is then expected to contain the address Own.
func (c *Config) NamesService() bool {
	return c.Endpoints != nil && slices.ContainsFunc(c.Join, func(text string) bool {
		a, err := parseAddress(text)
		_, isService := parseService(a)
		return err == nil && isService
	})
}

// resolveCurrent is resolveOne with a correction for the cache of a Kubernetes cluster's DNS. An
// answer for a Service that lacks this pod is older than the pod, so the Service's endpoints
// replace it.
func (c *Config) resolveCurrent(ctx context.Context, text string) ([]string, error) {
	a, err := parseAddress(text)
	if err != nil {
		return nil, err
	}

	peers, dnsErr := c.resolveOne(ctx, a)
	service, isService := parseService(a)
	if c.Endpoints == nil || !isService || slices.ContainsFunc(peers, c.isOwn) {
		return peers, dnsErr
	}

	endpoints, err := c.listEndpoints(ctx, service)
	switch {
	case len(endpoints) > 0:
		return c.formatAddresses(a, endpoints), nil
	case err != nil && dnsErr != nil:
		return nil, fmt.Errorf("%w, and %w", dnsErr, err)
	case err != nil && c.Log != nil:
		c.Log.Debug("cannot list the endpoints of a Service; using the DNS answer", "address", a.text, "err", err)
	}
	return peers, dnsErr
}

// isOwn reports whether host:port has the IP address of this node.
func (c *Config) isOwn(peer string) bool {
	addr, err := netip.ParseAddrPort(peer)
	return err == nil && addr.Addr() == c.Own
}

// listEndpoints returns the addresses of the pods of a Service.
func (c *Config) listEndpoints(ctx context.Context, service EndpointsKey) ([]hostPort, error) {
	ctx, cancel := context.WithTimeout(ctx, endpointsTimeout)
	defer cancel()

	addrs, err := c.Endpoints(ctx, service)
	var list []hostPort
	for _, addr := range addrs {
		list = append(list, hostPort{host: addr})
	}
	return list, err
}
