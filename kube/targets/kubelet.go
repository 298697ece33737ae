package targets

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/refresh"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// This file discovers the pods of one Kubernetes node. It queries the node's kubelet, so it
// puts no load on the API server, regardless of the number of nodes, and needs no account there.
//
//	GET <URL>/pods ─► PodList in JSON ─► targets (pure) ─► one group
//
// A target is a port of a container. It has the labels of Prometheus' pod role, so rules written
// for discovery through the API server work unchanged. A container without ports is one target
// without a port.
//
// Invariant: the group holds the whole response, so a deleted pod disappears with the next
// response. While the kubelet does not respond, the last group is kept.

// KubeletConfig configures a discoverer. It implements the Config interface of Prometheus' discovery.
type KubeletConfig struct {
	URL        string                  // of the kubelet; /pods is added
	Every      time.Duration           // refresh interval
	HTTP       config.HTTPClientConfig // how to connect and authenticate
	Namespaces []string                // namespaces of the pods to discover; empty means all
}

// Name returns the name of the mechanism.
func (*KubeletConfig) Name() string { return "kubelet" }

// NewDiscovererMetrics returns only the refresh metrics.
func (*KubeletConfig) NewDiscovererMetrics(_ prometheus.Registerer, r sd.RefreshMetricsInstantiator) sd.DiscovererMetrics {
	return refreshMetrics{r}
}

// refreshMetrics provides the refresh metrics, which are already registered.
type refreshMetrics struct{ sd.RefreshMetricsInstantiator }

func (refreshMetrics) Register() error { return nil }
func (refreshMetrics) Unregister()     {}

// NewDiscoverer returns a discoverer without contacting the kubelet. It returns an error if c is
// invalid.
func (c *KubeletConfig) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	m, ok := opts.Metrics.(refreshMetrics)
	if !ok {
		panic(fmt.Sprintf("BUG: metrics of %T are not those of a kubelet", opts.Metrics))
	}

	pods, err := url.JoinPath(c.URL, "pods")
	if err != nil {
		return nil, fmt.Errorf("parse URL: %w", err)
	}
	client, err := httpauth.NewPollingClient(c.HTTP, "kubelet")
	if err != nil {
		return nil, fmt.Errorf("set up HTTP client: %w", err)
	}
	client.Timeout = c.requestTimeout()

	s := podSource{client: client, podsURL: pods, namespaces: c.Namespaces}
	return refresh.NewDiscovery(refresh.Options{
		Logger:              opts.Logger,
		Mech:                c.Name(),
		SetName:             opts.SetName,
		Interval:            c.Every,
		RefreshF:            s.refresh,
		MetricsInstantiator: m,
	}), nil
}

// minTimeout is the minimum request timeout. A kubelet with hundreds of pods on a busy node takes
// longer to respond than the usual interval.
const minTimeout = 30 * time.Second

func (c *KubeletConfig) requestTimeout() time.Duration { return max(c.Every, minTimeout) }

// A podSource queries one kubelet.
type podSource struct {
	client     *http.Client
	podsURL    string
	namespaces []string
}

// refresh returns the targets of all pods of the node, as one group.
func (s podSource) refresh(ctx context.Context) ([]*targetgroup.Group, error) {
	list, err := s.fetchPods(ctx)
	if err != nil {
		return nil, fmt.Errorf("list pods from the kubelet: %w", err)
	}

	g := &targetgroup.Group{Source: s.podsURL}
	for i := range list {
		if pod := &list[i]; len(s.namespaces) == 0 || slices.Contains(s.namespaces, pod.Namespace) {
			g.Targets = append(g.Targets, BuildPod(pod)...)
		}
	}
	return []*targetgroup.Group{g}, nil
}

// maxBytes limits the size of a response. A pod takes about ten kilobytes.
const maxBytes = 64 << 20

// fetchPods returns the pods, sorted by namespace and name.
func (s podSource) fetchPods(ctx context.Context) ([]corev1.Pod, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.podsURL, http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	req.Header.Set("Accept", "application/json")

	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes+1))
	switch {
	case resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden:
		return nil, fmt.Errorf(
			"server answered %s: the account of the client needs the verb get on nodes/proxy, or nodes/pods", resp.Status)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("server answered %s", resp.Status)
	case err != nil:
		return nil, err
	case len(body) > maxBytes:
		return nil, fmt.Errorf("response is longer than %d bytes", maxBytes)
	}

	return decodePods(body)
}

// decodePods decodes a JSON PodList and sorts it, because the kubelet's order is arbitrary.
func decodePods(body []byte) ([]corev1.Pod, error) {
	var list corev1.PodList
	if err := json.Unmarshal(body, &list); err != nil {
		return nil, fmt.Errorf("decode list of pods: %w", err)
	}

	slices.SortFunc(list.Items, compareByName)
	return list.Items, nil
}

// compareByName orders pods by namespace and name.
func compareByName(a, b corev1.Pod) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
