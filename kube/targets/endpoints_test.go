package targets

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// setEndpoints stores the endpoints and the endpoint slice of a service, with three of the pods p0 to p7.
func setEndpoints(api *kubefake.Server, random *rand.Rand, namespace, service string) {
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta: makeMeta(random, namespace, service), AddressType: discoveryv1.AddressTypeIPv4,
		Ports: []discoveryv1.EndpointPort{{Name: new("web"), Port: new(int32(80))}},
	}
	slice.Labels[discoveryv1.LabelServiceName] = service
	var addresses []corev1.EndpointAddress
	for _, n := range random.Perm(8)[:3] {
		a := corev1.EndpointAddress{
			IP: fmt.Sprint("10.0.0.", n), NodeName: new(fmt.Sprint("n", n%3)),
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: namespace, Name: fmt.Sprint("p", n)},
		}
		addresses = append(addresses, a)
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{a.IP}, NodeName: a.NodeName, TargetRef: a.TargetRef})
	}
	api.Set("endpointslices", slice)
	//lint:ignore SA1019 the role endpoints reads them
	api.Set("endpoints", &corev1.Endpoints{ObjectMeta: makeMeta(random, namespace, service), Subsets: []corev1.EndpointSubset{{
		Addresses: addresses[:2], NotReadyAddresses: addresses[2:], Ports: []corev1.EndpointPort{{Name: "web", Port: 80}},
	}}})
}

// The discoverer follows a random history, and Prometheus' discoverer lists the result once.
func TestEndpointsMatchPrometheus(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			api, random := kubefake.Start(t), rand.New(rand.NewPCG(seed, 1))
			server, _ := url.Parse(api.Config().Host)
			c := kubernetes.SDConfig{
				Role: []kubernetes.Role{kubernetes.RoleEndpoint, kubernetes.RoleEndpointSlice}[seed&1], APIServer: config.URL{URL: server},
				AttachMetadata:     kubernetes.AttachMetadataConfig{Node: seed&2 != 0, Namespace: seed&2 != 0},
				NamespaceDiscovery: kubernetes.NamespaceDiscovery{Names: []string{"s0", "s1"}[:seed&4/2]},
			}
			for _, name := range []string{"s0", "s1", "s2"} {
				api.Set("namespaces", &corev1.Namespace{ObjectMeta: makeMeta(random, "", name)})
			}
			var ours func() []string
			pick := func(prefix string, n int) string { return fmt.Sprint(prefix, random.IntN(n)) }
			for step := range 300 {
				if step == 100 {
					ours = startDiscoverer(t, PodConfig{SDConfig: &c, API: kube.Config{Server: server.String()}})
					await(t, func() bool { return len(ours()) > 0 })
				}
				switch random.IntN(12) {
				case 0:
					api.Set("nodes", &corev1.Node{ObjectMeta: makeMeta(random, "", pick("n", 3))})
				case 1:
					api.Set("services", &corev1.Service{ObjectMeta: makeMeta(random, pick("s", 3), pick("v", 3))})
				case 2, 3:
					setEndpoints(api, random, pick("s", 3), pick("v", 3))
				case 4, 5:
					api.Delete("pods", pick("s", 3), pick("p", 8))
				default:
					api.Set("pods", makePod(random, pick("s", 3), pick("p", 8), pick("n", 3)))
				}
			}
			theirs := startDiscoverer(t, &c)
			compare := func() string {
				return cmp.Diff(slices.Sorted(slices.Values(theirs())), slices.Sorted(slices.Values(ours())))
			}
			defer func() {
				if t.Failed() {
					t.Logf("-Prometheus +divvy:\n%s", compare())
				}
			}()
			await(t, func() bool { return len(ours()) > 0 && compare() == "" })
		})
	}
}

// A partial first batch would end the series of the other targets after a reload.
func TestFirstBatchOfEndpointsIsComplete(t *testing.T) {
	f := func(services int) {
		t.Helper()
		api, random := kubefake.Start(t), rand.New(rand.NewPCG(1, 1))
		for i := range services {
			setEndpoints(api, random, fmt.Sprint("s", i%2), fmt.Sprint("v", i))
		}
		d := newDiscoverer(t, PodConfig{API: kube.Config{Server: api.Config().Host}, SDConfig: &kubernetes.SDConfig{
			Role: kubernetes.RoleEndpointSlice, NamespaceDiscovery: kubernetes.NamespaceDiscovery{Names: []string{"s0", "s1"}},
		}})
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		batches := make(chan []targetlist.Group)
		wg.Go(func() { d.(targetlist.Discoverer).RunPacked(ctx, batches) })
		var groups targetlist.Groups
		groups.Merge(<-batches)
		if len(groups.List()) != 3*services {
			t.Errorf("%d services have %d targets", services, len(groups.List()))
		}
	}
	f(0)
	f(300)
}
