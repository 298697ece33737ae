package kubestate

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/kube-state-metrics/v2/pkg/builder"
	metricsstore "k8s.io/kube-state-metrics/v2/pkg/metrics_store"
	"k8s.io/kube-state-metrics/v2/pkg/optin"
	"k8s.io/kube-state-metrics/v2/pkg/options"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// startLibrary runs the watches and stores of kube-state-metrics itself.
func startLibrary(t *testing.T, api *rest.Config, s Settings) metricsstore.MetricsWriterList {
	t.Helper()
	b := builder.NewBuilder()
	filter, err := optin.NewMetricFamilyFilter(nil)
	err = errors.Join(err, b.WithEnabledResources(s.Resources), b.WithAllowLabels(s.Labels), b.WithAllowAnnotations(s.Annotations))
	if err != nil {
		t.Fatal(err)
	}

	b.WithNamespaces(options.DefaultNamespaces)
	if len(s.Namespaces) > 0 {
		b.WithNamespaces(s.Namespaces)
	}

	b.WithMetrics(prometheus.NewRegistry())
	b.WithSharding(0, 1)
	b.WithContext(t.Context())
	b.WithKubeClient(kubernetes.NewForConfigOrDie(api))
	b.WithFamilyGeneratorFilter(filter)
	b.WithGenerateStoresFunc(b.DefaultGenerateStoresFunc())
	return b.Build()
}

// sortLines sorts the lines of several pages, and removes repeated headers.
func sortLines(text string) []string {
	return slices.CompactFunc(slices.Sorted(strings.Lines(text)), func(a, b string) bool { return a == b && a[0] == '#' })
}

func TestSeriesEqualThoseOfTheLibrary(t *testing.T) {
	f := func(s Settings) {
		runWithServer(t, func(t *testing.T, api *kubefake.Server) {
			api.Set("services", &corev1.Service{ObjectMeta: newMeta("bank", "db")})
			api.Set("services", &corev1.Service{ObjectMeta: newMeta("shop", "web")})
			api.Set("ingresses", &networkingv1.Ingress{ObjectMeta: newMeta("bank", "db")})
			api.Set("endpointslices", &discoveryv1.EndpointSlice{ObjectMeta: newMeta("bank", "db")})
			addPod(api, "shop", "old")

			s.Resources = []string{"pods", "nodes", "namespaces", "services", "ingresses", "endpointslices"}
			writers := startLibrary(t, api.Config(), s)
			e := startExporter(t, api.Config(), s, nil)

			addPod(api, "shop", "new")
			addPod(api, "other", "new")
			api.Delete("pods", "shop", "old")
			api.Set("nodes", &corev1.Node{ObjectMeta: newMeta("", "n1"), Spec: corev1.NodeSpec{Unschedulable: true}})
			advanceTime(2 * syncInterval)

			var want, got strings.Builder
			for _, w := range writers {
				if err := w.WriteAll(&want); err != nil {
					t.Fatal(err)
				}
			}
			for _, shard := range e.shards.Load() {
				got.WriteString(strings.ReplaceAll(e.scrape(shard), `,shard=""}`, "}"))
			}

			e.expect("nodes", `kube_node_spec_unschedulable{node="n1",shard=""} 1`)
			if diff := cmp.Diff(sortLines(want.String()), sortLines(got.String())); diff != "" {
				t.Errorf("the library (-) and divvy (+) differ:\n%s", diff)
			}
		})
	}

	f(Settings{})
	f(Settings{Namespaces: []string{"bank"}})
	f(Settings{Labels: map[string][]string{"pods": {"app"}}, Annotations: map[string][]string{"*": {"*"}}})
}

// A pathRecorder is a transport that records the paths of its requests.
type pathRecorder struct {
	next  http.RoundTripper
	paths *sync.Map
}

func (p pathRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	p.paths.Store(r.URL.Path, true)
	return p.next.RoundTrip(r)
}

// Every resource has the right API group, version and scope.
func TestRequestsEqualThoseOfTheLibrary(t *testing.T) {
	// The library lists its resources only in this error.
	_, names, _ := strings.Cut(builder.NewBuilder().WithEnabledResources([]string{"x"}).Error(), "Available resources: ")
	s := Settings{Resources: strings.Split(names, ","), Namespaces: []string{"bank", "shop"}}

	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		listPaths := func(start func(*rest.Config)) (list []string) {
			var paths sync.Map
			config := api.Config()
			config.Wrap(func(next http.RoundTripper) http.RoundTripper { return pathRecorder{next, &paths} })
			start(config)
			advanceTime(time.Second)

			for path := range paths.Range {
				list = append(list, path.(string))
			}
			slices.Sort(list)
			return list
		}

		want := listPaths(func(c *rest.Config) { startLibrary(t, c, s) })
		got := listPaths(func(c *rest.Config) { startExporter(t, c, s, nil) })
		if diff := cmp.Diff(want, got); diff != "" || len(got) < len(s.Resources) {
			t.Errorf("%d paths; the library (-) and divvy (+):\n%s", len(got), diff)
		}
	})
}
