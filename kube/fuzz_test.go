package kube_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	kubesd "github.com/prometheus/prometheus/discovery/kubernetes"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/otel/k8sattributes"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// An object is the valid object of a resource. Its name is a, and so is its namespace.
type object struct{ version, kind, fields string }

const podReference = `"nodeName":"a","targetRef":{"kind":"Pod","namespace":"a","name":"a"}`

var objects = map[string]object{
	"pods": {"v1", "Pod", `"spec":{"nodeName":"a","initContainers":[{"name":"i"}],"containers":[{"name":"c","image":"i:1","ports":[{"containerPort":80}]}]},
"status":{"podIP":"10.0.0.1","conditions":[{"type":"Ready","status":"True"}],"containerStatuses":[{"name":"c","containerID":"r://c"}]}`},
	"nodes":       {"v1", "Node", `"status":{"addresses":[{"type":"InternalIP","address":"10.0.0.2"}],"conditions":[{"type":"Ready"}]}`},
	"namespaces":  {"v1", "Namespace", `"spec":{}`},
	"services":    {"v1", "Service", `"spec":{"ports":[{"port":80,"targetPort":"p"}],"ipFamilyPolicy":"PreferDualStack","ipFamilies":["IPv4"]}`},
	"endpoints":   {"v1", "Endpoints", `"subsets":[{"addresses":[{"ip":"10.0.0.1",` + podReference + `}],"notReadyAddresses":[{"ip":"10.0.0.3"}],"ports":[{"port":80}]}]`},
	"replicasets": {"apps/v1", "ReplicaSet", `"spec":{}`},
	"endpointslices": {"discovery.k8s.io/v1", "EndpointSlice",
		`"addressType":"IPv4","ports":[{"port":80,"name":"p"}],"endpoints":[{"addresses":["10.0.0.1"],"conditions":{"ready":true},` + podReference + `}]`},
	"ingresses":       {"networking.k8s.io/v1", "Ingress", `"spec":{"tls":[{"hosts":["*.b"]}],"rules":[{"host":"a.b","http":{"paths":[{"path":"/"}]}}]}`},
	"servicemonitors": {"monitoring.coreos.com/v1", "ServiceMonitor", `"spec":{"endpoints":[{"port":"p"}]}`},
}

func (o object) encode() string {
	namespace := "a"
	if o.kind == "Node" || o.kind == "Namespace" {
		namespace = ""
	}
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":"a","namespace":%q,"uid":"u","resourceVersion":"2","labels":{"kubernetes.io/service-name":"a"},
"annotations":{"k8s.io/initial-events-end":"true"},"ownerReferences":[{"kind":"ReplicaSet","name":"a","controller":true}]},%s}`, o.version, o.kind, namespace, o.fields)
}

func (o object) encodeList(items string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":"%sList","metadata":{"resourceVersion":"1"},"items":[%s]}`, o.version, o.kind, items)
}

// The requests of an informer.
const (
	listRequest   = iota
	watchRequest  // after a list
	streamRequest // a watch that starts with all objects, instead of a list
	requestKinds
)

// encodeSeed returns a valid response, or nil for a custom resource in protobuf.
func (o object) encodeSeed(request uint8, asProtobuf bool) []byte {
	text := []byte(o.encode())
	if request == listRequest {
		text = []byte(o.encodeList(o.encode()))
	}
	if asProtobuf {
		decoded, _, err := scheme.Codecs.UniversalDeserializer().Decode(text, nil, nil)
		if err != nil {
			return nil
		}
		text, _ = runtime.Encode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), decoded)
	}
	if request == listRequest {
		return text
	}
	var stream []byte
	for _, event := range []string{"ADDED", "BOOKMARK", "DELETED", "MODIFIED"} {
		if asProtobuf {
			frame, _ := (&metav1.WatchEvent{Type: event, Object: runtime.RawExtension{Raw: text}}).Marshal()
			stream = append(binary.BigEndian.AppendUint32(stream, uint32(len(frame))), frame...)
		} else {
			stream = fmt.Appendf(stream, `{"type":%q,"object":%s}`, event, text)
		}
	}
	return stream
}

// An apiServer is a transport that returns body for one request for one resource. That resource
// has no objects in other responses.
type apiServer struct {
	resource   string
	request    uint8
	asProtobuf bool
	body       []byte
	sent       atomic.Bool
}

func (s *apiServer) RoundTrip(req *http.Request) (*http.Response, error) {
	resource, request := path.Base(req.URL.Path), uint8(listRequest)
	if req.URL.Query().Has("sendInitialEvents") {
		request = streamRequest
	} else if req.URL.Query().Has("watch") {
		request = watchRequest
	}
	o, response := objects[resource], fuzztest.Response{Status: http.StatusOK, ContentType: runtime.ContentTypeJSON}
	switch {
	case resource == s.resource && request == s.request && !s.sent.Swap(true):
		response.Body = s.body
		if s.asProtobuf {
			response.ContentType = runtime.ContentTypeProtobuf
		}
	case request == watchRequest:
		<-req.Context().Done()
		return nil, req.Context().Err()
	case request == streamRequest || (resource == s.resource && s.sent.Load()):
		response.Status = http.StatusUnprocessableEntity
	case resource == s.resource:
		response.Body = []byte(o.encodeList(""))
	default:
		response.Body = []byte(o.encodeList(o.encode()))
	}
	resp, err := response.RoundTrip(req)
	if request != listRequest && response.Status == http.StatusOK {
		resp.Body = io.NopCloser(io.MultiReader(resp.Body, openStream{req.Context()}))
	}
	return resp, err
}

// An openStream is the end of a response that has no more data until the request is cancelled.
type openStream struct{ ctx context.Context }

func (s openStream) Read([]byte) (int, error) {
	<-s.ctx.Done()
	return 0, io.EOF
}

// A client reads resources through http.DefaultTransport.
type client struct {
	resources []string
	run       func(ctx context.Context, t *testing.T) (results int) // until ctx is done
}

const host = "http://127.0.0.1:1"

var discard = slog.New(slog.DiscardHandler)

// newDiscoveryClient returns the discoverer of discovery.kubernetes.
func newDiscoveryClient(kubeconfig string, role kubesd.Role, resources ...string) client {
	return client{resources, func(ctx context.Context, t *testing.T) (targets int) {
		c, registry := &kubesd.SDConfig{Role: role, KubeConfig: kubeconfig}, prometheus.NewRegistry()
		c.AttachMetadata.Node, c.AttachMetadata.Namespace = true, true
		d, err := c.NewDiscoverer(sd.DiscovererOptions{Logger: discard, Metrics: c.NewDiscovererMetrics(registry, sd.NewRefreshMetrics(registry))})
		if err != nil {
			t.Fatal(err)
		}
		updates := make(chan []*targetgroup.Group)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { d.Run(ctx, updates) })
		for {
			select {
			case groups := <-updates:
				targets += len(groups[0].Targets)
			case <-ctx.Done():
				return targets
			}
		}
	}}
}

// runAttributes runs the watches of otelcol.processor.k8sattributes.
func runAttributes(ctx context.Context, t *testing.T) int {
	f := k8sattributes.Finder{Table: k8sattributes.NewTable(k8sattributes.Wanted{Metadata: k8sattributes.Names(), OTel: true})}
	if err := f.Run(ctx, k8sattributes.Pods{API: &rest.Config{Host: host}}, discard); err != nil {
		t.Fatal(err)
	}
	if complete, _ := f.State(); !complete {
		return 0
	}
	pods, _, _ := f.Table.Usage()
	return pods
}

// newWatchClient returns a watch of the operator's components.
func newWatchClient(resource string) client {
	return client{[]string{resource}, func(ctx context.Context, t *testing.T) int {
		set, err := watch.Open(&rest.Config{Host: host}, discard)
		if err != nil {
			t.Fatal(err)
		}
		defer set.Close()
		lease := set.Lease(watch.Key{Resource: resource})
		<-ctx.Done()
		return len(lease.GetStore().List())
	}}
}

// listClients returns the clients. An input selects one by its index, so a new one belongs at the end.
func listClients(f *testing.F) []client {
	file := filepath.Join(f.TempDir(), "kubeconfig")
	text := `{"current-context":"c","contexts":[{"name":"c","context":{"cluster":"c"}}],"clusters":[{"name":"c","cluster":{"server":"` + host + `"}}]}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		f.Fatal(err)
	}
	return []client{
		newDiscoveryClient(file, kubesd.RolePod, "pods", "nodes", "namespaces"),
		newDiscoveryClient(file, kubesd.RoleEndpoint, "endpoints", "pods", "services"),
		newDiscoveryClient(file, kubesd.RoleEndpointSlice, "endpointslices", "pods", "services"),
		newDiscoveryClient(file, kubesd.RoleService, "services"),
		newDiscoveryClient(file, kubesd.RoleNode, "nodes"),
		newDiscoveryClient(file, kubesd.RoleIngress, "ingresses"),
		{[]string{"pods", "nodes", "namespaces", "replicasets"}, runAttributes},
		newWatchClient("services"), newWatchClient("endpoints"), newWatchClient("endpointslices"), newWatchClient("servicemonitors"),
	}
}

// Informers decode and handle objects in goroutines of their own, where a panic ends the process.
func FuzzAPIServerResponse(f *testing.F) {
	transport, handlers := http.DefaultTransport, utilruntime.ErrorHandlers
	f.Cleanup(func() { http.DefaultTransport, utilruntime.ErrorHandlers = transport, handlers; klog.ClearLogger() })
	utilruntime.ErrorHandlers = nil // one of them sleeps by a clock that outlives a bubble
	klog.SetLogger(logr.Discard())
	clients := listClients(f)
	for i, c := range clients {
		for j, resource := range c.resources {
			for k := range uint8(2 * requestKinds) {
				if seed := objects[resource].encodeSeed(k%requestKinds, k >= requestKinds); seed != nil {
					f.Add(uint8(i), uint8(j), k, seed)
				}
			}
		}
	}
	f.Fuzz(func(t *testing.T, client, resource, format uint8, body []byte) {
		c := fuzztest.Pick(clients, client)
		s := &apiServer{resource: fuzztest.Pick(c.resources, resource), request: format % requestKinds, asProtobuf: format/requestKinds%2 == 1, body: body}
		http.DefaultTransport = s
		var results int
		fuzztest.CheckAllocation(t, len(body), func() {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				results = c.run(ctx, t)
				time.Sleep(time.Minute) // for goroutines that the libraries do not join
			})
		})
		if seed := objects[s.resource].encodeSeed(s.request, s.asProtobuf); seed != nil && bytes.Equal(body, seed) && (results == 0 || !s.sent.Load()) {
			t.Errorf("the valid response for %s gives no result", s.resource)
		}
	})
}
