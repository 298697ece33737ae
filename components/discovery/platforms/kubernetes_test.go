package platforms

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/components/discovery"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// podAt returns a pod of the namespace shop with that name and address.
func podAt(name, ip string) string {
	return fmt.Sprintf(`{"metadata": {"namespace": "shop", "name": %q, "resourceVersion": "1"},
		"spec": {"nodeName": "n1", "containers": [{"name": "c", "ports": [{"containerPort": 80}]}]},
		"status": {"podIP": %q}}`, name, ip)
}

// hasAddresses returns a predicate that matches targets with these addresses, in any order.
func hasAddresses(want ...string) func(adapter.TargetsExport) bool {
	return func(x adapter.TargetsExport) bool {
		got := []string{}
		for _, t := range x.Targets {
			got = append(got, t.Target.Get("__address__"))
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}
}

func TestDiscoveryKubernetesFollowsTheWatch(t *testing.T) {
	t.Parallel() // lists come five seconds apart
	c := componenttest.StartAPIServer(t)
	const path = "/api/v1/namespaces/shop/pods"
	c.SetObjects(path, podAt("a", "10.0.0.1"))
	r := componenttest.Start(t, newDiscoveryKubernetes, fmt.Sprintf(`
		api_server = %q
		role       = "pod"
		namespaces { names = ["shop"] }
		selectors {
			role  = "pod"
			label = "app=web"
			field = "spec.nodeName=n1"
		}`, c.URL), nil)
	componenttest.AwaitExport(r, hasAddresses("10.0.0.1:80"))
	componenttest.AwaitHealth(r, component.Healthy, "watching pods")
	c.SetObjects(path, podAt("a", "10.0.0.1"), podAt("b", "10.0.0.2"))
	componenttest.AwaitExport(r, hasAddresses("10.0.0.1:80", "10.0.0.2:80"))
	if !c.HasReceived(path, url.Values{"watch": {"true"}, "labelSelector": {"app=web"}, "fieldSelector": {"spec.nodeName=n1"}}) {
		t.Error("the selectors are not in the request for the watch")
	}
}

func TestDiscoveryKubernetesFindsEveryRole(t *testing.T) {
	t.Parallel()
	c := componenttest.StartAPIServer(t)
	c.SetObjects("/api/v1/pods", podAt("a", "10.0.0.1"))
	c.SetObjects("/api/v1/services", `{"metadata": {"namespace": "shop", "name": "s", "resourceVersion": "1"}, "spec": {"ports": [{"port": 81}]}}`)
	c.SetObjects("/api/v1/nodes", `{"metadata": {"name": "n1", "resourceVersion": "1"}, "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}], "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}}`)
	c.SetObjects("/apis/discovery.k8s.io/v1/endpointslices", `{"metadata": {"namespace": "shop", "name": "s-1", "resourceVersion": "1", "labels": {"kubernetes.io/service-name": "s"}},
		"addressType": "IPv4", "ports": [{"port": 82}], "endpoints": [{"addresses": ["10.0.0.9"]}]}`)
	f := func(role, want string) {
		t.Run(role, func(t *testing.T) {
			r := componenttest.Start(t, newDiscoveryKubernetes, fmt.Sprintf("api_server = %q\nrole = %q", c.URL, role), nil)
			componenttest.AwaitExport(r, hasAddresses(want))
			componenttest.AwaitHealth(r, component.Healthy, "watching")
		})
	}
	f("pod", "10.0.0.1:80")
	f("service", "s.shop.svc:81")
	f("endpointslice", "10.0.0.9:82")
	f("node", "192.0.2.1:10250")
}

func TestDiscoveryKubernetesOmitsManifests(t *testing.T) {
	t.Parallel()
	c := componenttest.StartAPIServer(t)
	const meta = `"metadata": {"namespace": "shop", "name": "a", "resourceVersion": "1", "labels": {"kubernetes.io/service-name": "a"},
		"annotations": {"team": "shop", "kubectl.kubernetes.io/last-applied-configuration": "password"}}`
	const pod = `"targetRef": {"kind": "Pod", "namespace": "shop", "name": "a"}`
	for path, rest := range map[string]string{
		"/api/v1/pods":      `"spec": {"containers": [{"name": "c"}]}, "status": {"podIP": "10.0.0.1"}`,
		"/api/v1/services":  `"spec": {"ports": [{"port": 81}]}`,
		"/api/v1/endpoints": `"subsets": [{"ports": [{"port": 82}], "addresses": [{"ip": "10.0.0.1", ` + pod + `}]}]`,

		"/apis/discovery.k8s.io/v1/endpointslices": `"addressType": "IPv4", "ports": [{"port": 82}], "endpoints": [{"addresses": ["10.0.0.1"], ` + pod + `}]`,
		"/apis/networking.k8s.io/v1/ingresses":     `"spec": {"rules": [{"host": "shop.example"}]}`,
	} {
		c.SetObjects(path, "{"+meta+", "+rest+"}")
	}
	c.SetObjects("/api/v1/nodes", "{"+strings.Replace(meta, `"namespace": "shop", `, "", 1)+
		`, "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]}}`)

	for _, role := range []string{"pod", "service", "endpoints", "endpointslice", "node", "ingress"} {
		t.Run(role, func(t *testing.T) {
			r := componenttest.Start(t, newDiscoveryKubernetes, fmt.Sprintf("api_server = %q\nrole = %q", c.URL, role), nil)
			var text string
			componenttest.AwaitExport(r, func(x adapter.TargetsExport) bool {
				if len(x.Targets) > 0 {
					text = x.Targets[0].Target.String()
				}
				return strings.Contains(text, "_annotation_team")
			})

			if strings.Contains(text, "last_applied") {
				t.Errorf("the target is %s", text)
			}
		})
	}
}

// The health message includes the API server's error.
func TestDiscoveryKubernetesReportsDeniedAccess(t *testing.T) {
	t.Parallel()
	c := componenttest.StartAPIServer(t)
	c.SetDenied("/api/v1/namespaces/shop/services", true)
	body := fmt.Sprintf("api_server = %q\nrole = \"endpointslice\"\nnamespaces { names = [\"shop\"] }\n", c.URL)
	r := componenttest.Start(t, newDiscoveryKubernetes, body, nil)
	componenttest.AwaitHealth(r, component.Unhealthy, `list services in namespace shop: services is forbidden: User "u" cannot do that; allow it in a role`)
	if n := r.ReadGauge("divvy_discovery_problems"); n != 1 {
		t.Errorf("the metric says that there are %v problems", n)
	}
	c.SetDenied("/api/v1/namespaces/shop/services", false)
	if err := r.Update(body); err != nil {
		t.Fatal(err)
	}
	componenttest.AwaitHealth(r, component.Healthy, "watching endpointslices, services, pods")
}

func TestConflictingKubernetesArgumentsAreRejected(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		var a kubernetesSDArguments
		if err := componenttest.Evaluate(t, body, &a, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v; want %q", body, err, want)
		}
	}
	f(`role = "pods"`, "unknown role")
	f("role = \"pod\"\napi_server = \"http://x\"\nkubeconfig_file = \"x\"", "exclude each other")
	f("role = \"pod\"\napi_server = \"http://x\"\nnamespaces { own_namespace = true }", "give the names")
	f("role = \"node\"\nselectors { role = \"pods\" }", `selectors > unknown role "pods"`) // the quoted value locates the error
	f("role = \"pod\"\nselectors {\nrole = \"pod\"\nlabel = \"a in (\"\n}", `label "a in ("`)

	var a kubernetesSDArguments
	if err := componenttest.Evaluate(t, "role = \"node\"\nbearer_token_file = \"x\"\nselectors { role = \"pod\" }\nselectors { role = \"pod\" }", &a, nil); err != nil {
		t.Errorf("ignored arguments are rejected: %v", err)
	}
}

func TestDiscoveryKubeletPassesArguments(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Authorization") != "Bearer hush" || req.URL.Path != "/sub/pods" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"items": [%s]}`, podAt("a", "10.0.0.1"))
	}))
	defer srv.Close()
	r := componenttest.Start(t, discovery.NewFinder(kubeletSDArguments.buildConfig), fmt.Sprintf(`
		url          = "%s/sub"
		bearer_token = secret
		namespaces   = ["shop"]`, srv.URL), map[string]any{"secret": componenttest.Secret})
	componenttest.AwaitExport(r, hasAddresses("10.0.0.1:80"))
}
