package node

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"regexp"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/hosts"
	"github.com/divvy-collector/divvy/web"
)

// The Helm chart sets these variables to the label selectors of its DaemonSet's pods, and of their hosts.
const (
	podsVariable  = "DIVVY_DAEMONSET_PODS"
	hostsVariable = "DIVVY_DAEMONSET_HOSTS"
)

// newHostTracker returns nil unless the release has a DaemonSet.
func (c *Config) newHostTracker() *hosts.Tracker {
	if os.Getenv(podsVariable) == "" || c.Variant.WatchHosts == nil {
		return nil
	}
	return hosts.NewTracker()
}

// watchHosts updates the tracker of hosts until ctx is done.
func (c *Collector) watchHosts(ctx context.Context) {
	if c.hosts != nil {
		c.cfg.Variant.WatchHosts(ctx, os.Getenv(podsVariable), os.Getenv(hostsVariable), c.hosts.Update)
	}
}

// agentsComment is in the configuration of a cluster that has agents. As part of that text, the agents' hash
// changes exactly when this node loads the revision that it belongs to.
var agentsComment = regexp.MustCompile(`(?m)^// divvy:agents ([0-9a-f]{64})$`)

// pollAgents returns the status of the agents, or nil if the cluster has none.
func (c *Collector) pollAgents(ctx context.Context) *fleet.Agents {
	for _, text := range c.loader.loadedSources() {
		if match := agentsComment.FindSubmatch(text); match != nil && c.hosts != nil {
			return &fleet.Agents{Status: c.hosts.PollAgents(ctx, c.getSummary), Config: string(match[1])}
		}
	}
	return nil
}

// getSummary sends a request to an agent, which has the port and the certificate of this node.
func (c *Collector) getSummary(ctx context.Context, ip string) (*http.Response, error) {
	scheme := "http://"
	transport := &http.Transport{DisableKeepAlives: true}
	if cfg := c.cfg.Cluster.TLS; c.cluster.node != nil && cfg.Enabled {
		scheme = "https://"
		transport.TLSClientConfig = &tls.Config{
			ServerName: cfg.ServerName,
			MinVersion: tls.VersionTLS12,
			RootCAs:    c.cluster.certificates.Authorities(),
		}
	}

	_, port, _ := net.SplitHostPort(c.listener.Addr())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+net.JoinHostPort(ip, port)+web.SummaryPath, nil)
	if err != nil {
		return nil, err
	}
	return transport.RoundTrip(req)
}
