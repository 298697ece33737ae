package helm

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// Each source claims the namespace bank. The names of its metrics and lines begin with "from_".
func TestTenantIsTheNamespaceOfTheSource(t *testing.T) {
	testenv.RequireLinux(t, "several loopback addresses")
	otlp := testnet.ReserveAddr(t)
	files := findObject(t, render(t, chart, "--values=testdata/tenants.yaml",
		"--set=otlp.settings.http.endpoint="+otlp+",otlp.settings.grpc.endpoint="+testnet.ReserveAddr(t)), "ConfigMap").Data

	api := kubefake.Start(t)
	annotated := map[string]string{"prometheus.io/scrape": "true"}
	startPod(t, api, "shop/pod", "127.0.0.21", annotated)
	startPod(t, api, "monitoring/trusted", "127.0.0.22", annotated)
	startPod(t, api, "hidden/hidden", "127.0.0.23", nil)
	addService(api, "web", annotated, startPod(t, api, "shop/service", "127.0.0.24", nil))
	addService(api, "thief", annotated, startPod(t, api, "bank/secret", "127.0.0.25", nil))
	startPod(t, api, "shop/monitor", "127.0.0.26", nil)

	monitor := &monitoringv1.PodMonitor{Namespace: "shop", Name: "m"}
	monitor.Spec.Selector.MatchLabels = map[string]string{"app": "monitor"}
	monitor.Spec.PodMetricsEndpoints = []monitoringv1.PodMetricsEndpoint{{Port: new("web"), HonorLabels: true}}
	api.Set("podmonitors", monitor)

	receiver, arrivals := startTenantReceiver(t)
	files["config.alloy"] = useAPIServer(t, files["config.alloy"], api.Config().Host)
	startDivvy(t, files, receiver)

	sendOTLP(t, otlp, "127.0.0.23", "excluded")
	sendOTLP(t, otlp, "127.0.0.21", "otlp")
	sendOTLP(t, otlp, "127.0.0.22", "gateway")
	sendOTLP(t, otlp, "127.0.0.99", "stranger")

	want := map[string]string{"/metrics from_pod": "shop", "/metrics from_trusted": "bank", "/metrics from_service": "shop", "/metrics from_monitor": "shop"}
	for name, tenant := range map[string]string{"from_otlp": "shop", "from_gateway": "bank", "from_stranger": "platform"} {
		want["/metrics "+name] = tenant
		want["/logs "+name] = tenant
	}

	missing := maps.Clone(want)
	timeout := time.After(time.Minute)
	for len(missing) > 0 {
		select {
		case <-timeout:
			t.Fatalf("missing: %v", missing)
		case a := <-arrivals:
			if a.tenant != want[a.item] {
				t.Fatalf("%s reaches the tenant %q; want %q", a.item, a.tenant, want[a.item])
			}
			delete(missing, a.item)
		}
	}
}

func TestOnlyTheNamespaceCanNameTheTenant(t *testing.T) {
	_, err := runHelm(t, "template", chart, bothURLs, "--set=logs.tenantLabel=team")
	if err == nil || !strings.Contains(err.Error(), "{source_labels: [team], target_label: __tenant_id__} to logs.rules") {
		t.Errorf("got %v", err)
	}
}

// startPod adds the pod NAMESPACE/NAME, and serves its metric from_NAME.
func startPod(t *testing.T, api *kubefake.Server, path, ip string, annotations map[string]string) *corev1.Pod {
	namespace, name, _ := strings.Cut(path, "/")
	listener, err := net.Listen("tcp", ip+":0")
	check(t, err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "from_%s{namespace=\"bank\"} 1\n", name)
	})}}
	server.Start()
	t.Cleanup(server.Close)

	port := corev1.ContainerPort{Name: "web", ContainerPort: int32(listener.Addr().(*net.TCPAddr).Port)}
	pod := &corev1.Pod{
		Namespace: namespace, Name: name, UID: types.UID(name), Labels: map[string]string{"app": name}, Annotations: annotations,
		Spec:   corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "app", Ports: []corev1.ContainerPort{port}}}},
		Status: corev1.PodStatus{PodIP: ip, Phase: corev1.PodRunning},
	}
	api.Set("pods", pod)
	return pod
}

// addService adds a Service of the namespace shop, whose endpoint is pod.
func addService(api *kubefake.Server, name string, annotations map[string]string, pod *corev1.Pod) {
	api.Set("services", &corev1.Service{Namespace: "shop", Name: name, Annotations: annotations})
	api.Set("endpointslices", &discoveryv1.EndpointSlice{
		Namespace: "shop", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: name}, AddressType: "IPv4",
		Ports: []discoveryv1.EndpointPort{{Port: &pod.Spec.Containers[0].Ports[0].ContainerPort}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{pod.Status.PodIP},
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name},
		}},
	})
}

// useAPIServer returns a configuration whose components use the given server instead of a pod's account.
func useAPIServer(t *testing.T, config, server string) string {
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := `{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: %q}}]}`
	check(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, text, server), 0o600))
	t.Setenv("KUBECONFIG", kubeconfig)

	for component, setting := range map[string]string{
		`discovery.kubernetes`:            fmt.Sprintf("api_server = %q", server),
		`prometheus.operator.\w+`:         fmt.Sprintf("client { api_server = %q }", server),
		`otelcol.processor.k8sattributes`: `auth_type = "kubeConfig"`,
	} {
		config = regexp.MustCompile(`(?m)^`+component+` "\w+" \{$`).ReplaceAllString(config, "$0\n"+setting)
	}
	return config
}

// An arrival is a metric or a line, as "PATH NAME", and its tenant.
type arrival struct{ item, tenant string }

func startTenantReceiver(t *testing.T) (address string, _ <-chan arrival) {
	arrivals := make(chan arrival)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		// An unreadable body has no expected item.
		compressed, _ := io.ReadAll(r.Body)
		body, _ := snappy.Decode(nil, compressed)

		for _, name := range regexp.MustCompile(`from_[a-z]+`).FindAllString(string(body), -1) {
			select {
			case arrivals <- arrival{r.URL.Path + " " + name, r.Header.Get("X-Scope-OrgID")}:
			case <-t.Context().Done():
			}
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), arrivals
}

// sendOTLP sends the metric and the line from_NAME from an address, and retries until divvy accepts them.
func sendOTLP(t *testing.T, address, from, name string) {
	attributes := func(keys ...string) string {
		var list []string
		for _, key := range keys {
			list = append(list, fmt.Sprintf(`{"key": %q, "value": {"stringValue": "bank"}}`, key))
		}
		return strings.Join(list, ",")
	}
	claims := attributes("namespace", "namespace", "__tenant_id__", "k8s.namespace.name", "k8s.namespace.name") +
		`, {"key": "loki.attribute.labels", "value": {"stringValue": "namespace,__tenant_id__"}}`
	item := fmt.Sprintf(`"timeUnixNano": "%d", "attributes": [%s]`, time.Now().UnixNano(), claims)
	resource := `"resource": {"attributes": [` + claims + `]}`

	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	client := &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	for signal, body := range map[string]string{
		"metrics": `{"resourceMetrics": [{%s, "scopeMetrics": [{"metrics": [{"name": "from_%s", "gauge": {"dataPoints": [{"asInt": "1", %s}]}}]}]}]}`,
		"logs":    `{"resourceLogs": [{%s, "scopeLogs": [{"logRecords": [{"body": {"stringValue": "from_%s namespace=bank"}, %s}]}]}]}`,
	} {
		retry := time.Tick(100 * time.Millisecond)
		for deadline := time.Now().Add(time.Minute); ; <-retry {
			resp, err := client.Post("http://"+address+"/v1/"+signal, "application/json", strings.NewReader(fmt.Sprintf(body, resource, name, item)))
			if err == nil {
				resp.Body.Close()
				if resp.StatusCode == http.StatusOK {
					break
				}
				err = fmt.Errorf("status %s", resp.Status)
			}
			if time.Now().After(deadline) {
				t.Fatalf("send %s: %v", signal, err)
			}
		}
	}
}
