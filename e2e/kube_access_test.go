package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// readManifests concatenates the named files of deploy/kubernetes.
func readManifests(t *testing.T, names ...string) (text string) {
	t.Helper()
	for _, name := range names {
		part, err := os.ReadFile(filepath.Join("..", "deploy", "kubernetes", name))
		if err != nil {
			t.Fatal(err)
		}
		text += "---\n" + string(part)
	}
	return text
}

// installManifests applies the unmodified manifests and returns a token of their service account.
func installManifests(t *testing.T, api *kubetest.Server) (token string) {
	t.Helper()
	api.InstallMonitors()
	api.Apply(readManifests(t, "namespace.yaml", "rbac.yaml", "statefulset.yaml", "podmonitor.yaml"))
	return api.Token("divvy", "divvy")
}

// grantPermissions applies only the account and roles of the manifests. It saves the
// seconds of CPU time that the Prometheus Operator's definitions cost.
func grantPermissions(t *testing.T, api *kubetest.Server) {
	t.Helper()
	api.Apply(readManifests(t, "namespace.yaml", "rbac.yaml"))
}

// listAllowed returns the permissions that the manifests grant, each as "verb resource".
func listAllowed(t *testing.T) (out []string) {
	t.Helper()
	all, err := kubetest.Parse([]byte(readManifests(t, "rbac.yaml")))
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range all {
		var role rbac.ClusterRole
		if o.GetKind() != "ClusterRole" {
			continue
		}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &role); err != nil {
			t.Fatal(err)
		}
		for _, rule := range role.Rules {
			for _, resource := range rule.Resources {
				for _, verb := range rule.Verbs {
					out = append(out, verb+" "+resource)
				}
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// With an account that has no roles, components report the permissions that they lack. These are
// exactly the permissions in the manifests. Once they are granted, all components recover without a
// restart.
func rolesMatchRequiredPermissions(t *testing.T, api *kubetest.Server) {
	fx := newFixture(t, clusterFleet)
	api = api.With(t)
	api.AddNamespace("nobody", nil)
	account := "{kind: ServiceAccount, namespace: nobody, name: nobody}"
	api.Apply("{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: nobody, name: nobody}}")
	d := fx.newDivvy()
	d.env = []string{"KUBECONFIG=" + api.Kubeconfig(api.Token("nobody", "nobody"))}
	d.args = experimentalFlags
	d.configure(formatKubeComponents("nobody", startEmptyRuler(t)))
	d.start()

	var denied []string
	defer func() {
		if t.Failed() {
			t.Logf("denied: %q\n%s", denied, d.describeUnhealthy())
		}
	}()

	// Kubelets check this permission when they are scraped, so no component reports it.
	reported := slices.DeleteFunc(omitWatchVerbs(listAllowed(t)), func(p string) bool { return p == "get nodes/metrics" })
	fx.waitUntil(20*time.Second, "every component reports its missing permissions", func() bool {
		denied = d.listDenied()
		return slices.Equal(denied, reported)
	})
	for _, role := range []string{"divvy", "divvy-references"} {
		api.Apply(fmt.Sprintf("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: nobody-%s}, "+
			"roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %s}, subjects: [%s]}", role, role, account))
	}
	api.SetSecret("nobody", "one", map[string]string{"x": "plain"})
	api.Apply("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: nobody, name: one}, data: {x: plain}}")
	fx.waitUntil(time.Minute, "every component is healthy", func() bool { return d.describeUnhealthy() == "" })
}

// experimentalFlags lets nodes run every component.
var experimentalFlags = []string{"--stability.level=experimental"}

// startEmptyRuler returns the address of a Mimir without rules and alerts.
func startEmptyRuler(t *testing.T) string {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			w.WriteHeader(http.StatusCreated)
			return
		}
		http.Error(w, "no rule groups found", http.StatusNotFound)
	}))
	t.Cleanup(srv.Close)
	return srv.URL
}

// formatKubeComponents returns a configuration with the components that use the API server.
func formatKubeComponents(namespace, ruler string) string {
	var b strings.Builder
	client := "client {\n kubeconfig_file = sys.env(\"KUBECONFIG\")\n }\n"
	for _, role := range []string{"pod", "service", "endpoints", "endpointslice", "node", "ingress"} {
		fmt.Fprintf(&b, "discovery.kubernetes %q {\n role = %q\n kubeconfig_file = sys.env(\"KUBECONFIG\")\n", role, role)
		if role == "pod" {
			b.WriteString("attach_metadata {\n node = true\n namespace = true\n }\n")
		}
		b.WriteString("}\n")
	}
	for _, kind := range []string{"podmonitors", "servicemonitors", "probes", "scrapeconfigs"} {
		fmt.Fprintf(&b, "prometheus.operator.%s \"all\" {\n forward_to = []\n namespaces = [%q]\n %s}\n", kind, namespace, client)
	}
	fmt.Fprintf(&b, `loki.source.kubernetes "one" {
 targets    = [{__pod_namespace__ = %q, __pod_name__ = "one", __pod_container_name__ = "app", __pod_uid__ = "1"}]
 forward_to = []
 %s}
`, namespace, client)
	fmt.Fprintf(&b, "mimir.rules.kubernetes \"all\" {\n address = %q\n sync_interval = \"5s\"\n}\n", ruler)
	fmt.Fprintf(&b, "mimir.alerts.kubernetes \"all\" {\n address = %q\n sync_interval = \"5s\"\n global_config = \"{route: {receiver: a}, receivers: [{name: a}]}\"\n}\n", ruler)
	fmt.Fprintf(&b, "loki.source.kubernetes_events \"all\" {\n forward_to = []\n %s}\n", client)
	for _, kind := range []string{"secret", "configmap"} {
		fmt.Fprintf(&b, "remote.kubernetes.%s \"one\" {\n namespace = %q\n name = \"one\"\n poll_frequency = \"5s\"\n poll_timeout = \"4s\"\n %s}\n", kind, namespace, client)
	}
	return b.String()
}

// omitWatchVerbs removes the watch permissions, leaving for each resource the verb that is tried
// first.
func omitWatchVerbs(rights []string) (out []string) {
	for _, r := range rights {
		if !strings.HasPrefix(r, "watch ") {
			out = append(out, r)
		}
	}
	return out
}

// listDenied returns the distinct permissions that the components of d report as denied, each as
// "verb resource".
func (d *divvy) listDenied() (out []string) {
	for _, c := range d.fetchComponents() {
		for line := range strings.SplitSeq(c.Health.Message, "\n") {
			what, _, found := strings.Cut(line, " is forbidden")
			words := strings.Fields(what)
			if found && len(words) > 1 {
				out = append(out, words[0]+" "+words[1][:len(strings.TrimSuffix(words[1], ":"))])
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// describeUnhealthy returns the health messages of the components that are not healthy.
func (d *divvy) describeUnhealthy() (text string) {
	for _, c := range d.fetchComponents() {
		if c.Health.State != "healthy" {
			text += c.LocalID + ": " + c.Health.Message + "\n"
		}
	}
	return text
}

// A componentState is a component as the API describes it.
type componentState struct {
	LocalID   string `json:"localID"`
	Health    struct{ State, Message string }
	Exports   json.RawMessage
	DebugInfo json.RawMessage
}

func (d *divvy) fetchComponents() (all []componentState) {
	d.fx.t.Helper()
	_, body := d.get("/api/v0/web/components")
	if err := json.Unmarshal([]byte(body), &all); err != nil {
		d.fx.t.Fatalf("components: %v in %s", err, body)
	}
	return all
}

func (d *divvy) fetchComponent(id string) (c componentState) {
	d.fx.t.Helper()
	_, body := d.get("/api/v0/web/components/" + id)
	if err := json.Unmarshal([]byte(body), &c); err != nil {
		d.fx.t.Fatalf("component %s: %v in %s", id, err, body)
	}
	return c
}

// Every role discovers the selected objects, with the labels of related objects.
func everyRoleFindsItsObjects(t *testing.T, api *kubetest.Server) {
	fx := newFixture(t, clusterFleet)
	api = api.With(t)
	const namespace = "roles"
	api.AddNamespace(namespace, map[string]string{"team": "shop"})
	web := kubetest.Pod{Namespace: namespace, Name: "web", IP: "10.0.0.1", Ports: map[string]int32{"http": 80}, Labels: map[string]string{"app": "web"}, Node: "n7"}
	db := kubetest.Pod{Namespace: namespace, Name: "db", IP: "10.0.0.2", Ports: map[string]int32{"sql": 5432}, Labels: map[string]string{"app": "db"}}
	api.SetPods([]kubetest.Pod{web, db})
	api.SetService(namespace, "front", map[string]string{"tier": "front"}, web)
	addObjects(t, api, namespace)

	d := fx.newDivvy()
	d.env = []string{"KUBECONFIG=" + api.Kubeconfig(api.Token("divvy", "divvy"))}
	d.args = experimentalFlags
	d.configure(formatSelectorConfig(t, namespace))
	d.start()
	f := func(id string, want ...string) {
		t.Helper()
		var got string
		defer func() {
			if t.Failed() {
				t.Logf("%s exports %.3000s", id, got)
			}
		}()
		fx.waitUntil(20*time.Second, id+" finds its objects", func() bool {
			got = string(d.fetchComponent(id).Exports)
			return !slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(got, s+`"`) })
		})
		if strings.Contains(got, "10.0.0.2") {
			t.Errorf("%s finds an object that is not selected", id)
		}
	}
	f("discovery.kubernetes.pod", "10.0.0.1:80", "web", "__meta_kubernetes_node_label_zone", "z1", "__meta_kubernetes_namespace_label_team", "shop")
	f("discovery.kubernetes.service", "front.roles.svc:80")
	f("discovery.kubernetes.endpointslice", "10.0.0.1:80", "__meta_kubernetes_pod_name", "web", "__meta_kubernetes_service_label_tier", "front")
	f("discovery.kubernetes.endpoints", "10.0.0.3:81")
	f("discovery.kubernetes.node", "192.0.2.7:10250")
	f("discovery.kubernetes.ingress", "shop.example.org", "/cart")
	f("remote.kubernetes.configmap.one", "x", `plain\`)
	fx.waitUntil(20*time.Second, "the secret is there and hidden", func() bool {
		got := string(d.fetchComponent("remote.kubernetes.secret.one").Exports)
		return strings.Contains(got, `"password"`) && !strings.Contains(got, "hush")
	})
	api.DeletePod(namespace, "web")
	fx.waitUntil(20*time.Second, "the deleted pod is no longer exported", func() bool {
		return !strings.Contains(string(d.fetchComponent("discovery.kubernetes.pod").Exports), "10.0.0.1")
	})
	if unhealthy := d.describeUnhealthy(); unhealthy != "" {
		t.Error(unhealthy)
	}
}

// addObjects creates one of each of the rarer kinds.
func addObjects(t *testing.T, api *kubetest.Server, namespace string) {
	t.Helper()
	ctx := t.Context()
	c := api.Client()
	opts := metav1.CreateOptions{}
	meta := metav1.ObjectMeta{Namespace: namespace, Name: "one"}
	prefix := networking.PathTypePrefix
	path := networking.HTTPIngressPath{Path: "/cart", PathType: &prefix, Backend: networking.IngressBackend{
		Service: &networking.IngressServiceBackend{Name: "front", Port: networking.ServiceBackendPort{Number: 80}},
	}}
	node, err := c.CoreV1().Nodes().Create(ctx, &core.Node{Name: "n7", Labels: map[string]string{"zone": "z1"}}, opts)
	check(t, err)
	node.Status.Addresses = []core.NodeAddress{{Type: core.NodeInternalIP, Address: "192.0.2.7"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = 10250
	_, err = c.CoreV1().Nodes().UpdateStatus(ctx, node, metav1.UpdateOptions{})
	check(t, err)
	_, err = c.NetworkingV1().Ingresses(namespace).Create(ctx, &networking.Ingress{ObjectMeta: meta, Spec: networking.IngressSpec{
		Rules: []networking.IngressRule{{
			Host: "shop.example.org",
			HTTP: &networking.HTTPIngressRuleValue{Paths: []networking.HTTPIngressPath{path}},
		}},
	}}, opts)
	check(t, err)
	// Endpoints is deprecated, but the operator components still discover it by default.
	api.Apply(fmt.Sprintf("{apiVersion: v1, kind: Endpoints, metadata: {namespace: %s, name: front}, "+
		"subsets: [{addresses: [{ip: 10.0.0.3}], ports: [{port: 81}]}]}", namespace))
	api.Apply(fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: %s, name: one}, data: {x: plain}}", namespace))
	api.SetSecret(namespace, "one", map[string]string{"password": "hush"})
}

// formatSelectorConfig is formatKubeComponents limited to one namespace, and to pods with the label
// app=web.
func formatSelectorConfig(t *testing.T, namespace string) string {
	text := formatKubeComponents(namespace, startEmptyRuler(t))
	for _, role := range []string{"pod", "service", "endpoints", "endpointslice", "ingress"} {
		more := fmt.Sprintf("namespaces {\n names = [%q]\n }\n", namespace)
		if role == "pod" {
			more += "selectors {\n role = \"pod\"\n label = \"app=web\"\n field = \"status.phase=Running\"\n }\n"
		}
		head := fmt.Sprintf("discovery.kubernetes %q {\n", role)
		text = strings.Replace(text, head, head+more, 1)
	}
	return text
}
