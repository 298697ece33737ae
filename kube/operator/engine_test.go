package operator

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/relabel"
	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A jobRecorder records the published lists of jobs.
type jobRecorder struct {
	mu      sync.Mutex
	lists   [][]*Job
	updated chan struct{} // closed at every list
}

func (r *jobRecorder) recordJobs(jobs []*Job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lists = append(r.lists, jobs)
	close(r.updated)
	r.updated = make(chan struct{})
}

// lastJobs returns the last list, and a channel that is closed when the next one is published.
func (r *jobRecorder) lastJobs() ([]*Job, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.lists) == 0 {
		return nil, r.updated
	}
	return r.lists[len(r.lists)-1], r.updated
}

func (r *jobRecorder) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.lists)
}

// formatJobs returns a line for each job and each target, with the labels that the tests check.
func formatJobs(jobs []*Job) string {
	var b strings.Builder
	for _, j := range jobs {
		b.WriteString(j.Name + "\n")
		for _, t := range j.Targets {
			fmt.Fprintf(&b, "\t%s job=%s instance=%s\n", t.Labels.Get("__address__"), t.Labels.Get("job"), t.Labels.Get("instance"))
		}
	}
	return b.String()
}

// awaitJobs waits for a list that formats as want.
func (r *jobRecorder) awaitJobs(t *testing.T, want string) []*Job {
	t.Helper()
	var got []*Job
	for deadline := time.After(15 * time.Second); ; {
		var updated <-chan struct{}
		got, updated = r.lastJobs()
		if formatJobs(got) == want {
			return got
		}
		select {
		case <-updated:
		case <-deadline:
			t.Fatalf("jobs (-got +want):\n%s", cmp.Diff(formatJobs(got), want))
		}
	}
}

// startEngine runs an Engine until the test ends.
func startEngine(t testing.TB, cfg Config) (*Engine, *jobRecorder) {
	t.Helper()
	got := &jobRecorder{updated: make(chan struct{})}
	cfg.Publish = got.recordJobs
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	e, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	e.timing = reconcileTiming{debounce: 20 * time.Millisecond, minInterval: 50 * time.Millisecond, syncCheck: 20 * time.Millisecond}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { e.Run(ctx); close(done) }()
	t.Cleanup(func() { cancel(); <-done })
	return e, got
}

// eventually waits until ok.
func eventually(t testing.TB, condition string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(15 * time.Second); !ok(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("timed out waiting for: %s", condition)
		}
	}
}

// newPod returns a pod with two ports, web and metrics.
func newPod(name, ip string, labels map[string]string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "shop", Name: name, Labels: labels, Annotations: map[string]string{"port": "9090"},
		Spec: corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "app", Ports: []corev1.ContainerPort{
			{Name: "web", ContainerPort: 8080}, {Name: "metrics", ContainerPort: 9090},
		}}}},
		Status: corev1.PodStatus{PodIP: ip, Phase: corev1.PodRunning},
	}
}

// parseObject decodes an object with the given name and spec in the namespace shop.
func parseObject[T runtime.Object](t testing.TB, into T, name, spec string) T {
	t.Helper()
	text := "metadata: {namespace: shop, name: \"" + name + "\"}\nspec: " + spec
	if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
		t.Fatal(err)
	}
	return into
}

func podMonitor(t testing.TB, name, spec string) *monitoringv1.PodMonitor {
	t.Helper()
	return parseObject(t, &monitoringv1.PodMonitor{}, name, spec)
}

const webPort = `{selector: {}, podMetricsEndpoints: [{port: web}]}`

func TestTargetsAreAddedAndRemovedWithPods(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Set("podmonitors", podMonitor(t, "m", webPort))
	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\n")
	s.Set("pods", newPod("b", "10.0.0.2", nil))
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\n\t10.0.0.2:8080 job=shop/m instance=10.0.0.2:8080\n")
	s.Delete("pods", "shop", "a")
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.2:8080 job=shop/m instance=10.0.0.2:8080\n")
	s.Delete("podmonitors", "shop", "m")
	got.awaitJobs(t, "")
}

// A changed monitor affects only its own jobs, and a changed pod only the jobs that select it.
func TestUnchangedJobsAreTheSamePointers(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", map[string]string{"app": "a"}))
	s.Set("pods", newPod("b", "10.0.0.2", map[string]string{"app": "b"}))
	spec := `{selector: {matchLabels: {app: %s}}, podMetricsEndpoints: [{port: %s}]}`
	s.Set("podmonitors", podMonitor(t, "a", fmt.Sprintf(spec, "a", "web")))
	s.Set("podmonitors", podMonitor(t, "b", fmt.Sprintf(spec, "b", "web")))
	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	one := got.awaitJobs(t, "podMonitor/shop/a/0\n\t10.0.0.1:8080 job=shop/a instance=10.0.0.1:8080\npodMonitor/shop/b/0\n\t10.0.0.2:8080 job=shop/b instance=10.0.0.2:8080\n")
	s.Set("podmonitors", podMonitor(t, "b", fmt.Sprintf(spec, "b", "metrics")))
	two := got.awaitJobs(t, "podMonitor/shop/a/0\n\t10.0.0.1:8080 job=shop/a instance=10.0.0.1:8080\npodMonitor/shop/b/0\n\t10.0.0.2:9090 job=shop/b instance=10.0.0.2:9090\n")
	if one[0] != two[0] || one[1] == two[1] {
		t.Errorf("a changed monitor: its job is new: %v, the other is new: %v", one[1] != two[1], one[0] != two[0])
	}
	s.Set("pods", newPod("a", "10.0.0.9", map[string]string{"app": "a"}))
	three := got.awaitJobs(t, "podMonitor/shop/a/0\n\t10.0.0.9:8080 job=shop/a instance=10.0.0.9:8080\npodMonitor/shop/b/0\n\t10.0.0.2:9090 job=shop/b instance=10.0.0.2:9090\n")
	if two[0] == three[0] || two[1] != three[1] {
		t.Error("a changed pod: the wrong job is new")
	}
	if two[0].Scrape != three[0].Scrape {
		t.Error("a changed pod gives a job another scrape configuration")
	}
}

// A pod whose ports relabel to one address is one target, over all jobs.
func TestEqualFinalTargetsAreDeduplicated(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	collapse := `{selector: {}, podMetricsEndpoints: [{relabelings: [{sourceLabels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_port], separator: ":", targetLabel: __address__}, {targetLabel: job, replacement: all}, {action: labeldrop, regex: container}]}]}`
	s.Set("podmonitors", podMonitor(t, "x", collapse))
	s.Set("podmonitors", podMonitor(t, "y", collapse))
	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	got.awaitJobs(t, "podMonitor/shop/x/0\n\t10.0.0.1:9090 job=all instance=10.0.0.1:9090\npodMonitor/shop/y/0\n")
	s.Delete("podmonitors", "shop", "x")
	got.awaitJobs(t, "podMonitor/shop/y/0\n\t10.0.0.1:9090 job=all instance=10.0.0.1:9090\n")
}

func TestEqualTargetsWithOtherMetricRulesAreKept(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	const spec = `{selector: {}, podMetricsEndpoints: [{port: web, relabelings: [{targetLabel: job, replacement: all}],
  metricRelabelings: [{action: keep, sourceLabels: [__name__], regex: %s}]}]}`
	s.Set("podmonitors", podMonitor(t, "x", fmt.Sprintf(spec, "orders")))
	s.Set("podmonitors", podMonitor(t, "y", fmt.Sprintf(spec, "refunds")))
	s.Set("podmonitors", podMonitor(t, "z", fmt.Sprintf(spec, "orders")))

	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	const target = "\t10.0.0.1:8080 job=all instance=10.0.0.1:8080\n"
	got.awaitJobs(t, "podMonitor/shop/x/0\n"+target+"podMonitor/shop/y/0\n"+target+"podMonitor/shop/z/0\n")
}

func TestInvalidObjectsDoNotAffectOthers(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Set("podmonitors", podMonitor(t, "good", webPort))
	s.Set("podmonitors", podMonitor(t, "regex", `{selector: {}, podMetricsEndpoints: [{port: web, relabelings: [{regex: "(", targetLabel: x}]}]}`))
	s.Set("podmonitors", podMonitor(t, "secret", `{selector: {}, podMetricsEndpoints: [{port: web, authorization: {credentials: {name: gone, key: k}}}]}`))
	s.Set("podmonitors", podMonitor(t, "address", `{selector: {}, podMetricsEndpoints: [{port: web, relabelings: [{targetLabel: __address__, replacement: "http://x"}]}]}`))
	reg := prometheus.NewPedanticRegistry()
	e, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config(), Registry: reg})
	got.awaitJobs(t, "podMonitor/shop/address/0\npodMonitor/shop/good/0\n\t10.0.0.1:8080 job=shop/good instance=10.0.0.1:8080\n")
	f := func(name, want string) {
		t.Helper()
		for _, o := range e.Objects() {
			if o.Name != name {
				continue
			}
			if got := fmt.Sprint(o.Err); got != want {
				t.Errorf("%s: %s\nwant %s", name, got, want)
			}
			return
		}
		t.Errorf("no object %s", name)
	}
	f("good", "<nil>")
	f("regex", "endpoint[0]: relabelConfigs: [0]: invalid regex ( for relabel configuration: error parsing regexp: missing closing ): `^(?s:()$`")
	f("secret", `endpoint[0]: authorization: failed to get authorization token of type "": unable to get secret "gone": get secrets shop/gone: secrets "gone" not found`)
	f("address", `"http://x" is not a valid hostname`)
	if _, err := e.ScrapeConfig("shop", "regex"); err == nil {
		t.Error("an invalid object has a scrape configuration")
	}
	if text, err := e.ScrapeConfig("shop", "good"); err != nil || !strings.Contains(string(text), "job_name: podMonitor/shop/good/0") {
		t.Errorf("got %s, %v", text, err)
	}
	awaitCount := func(state string, want float64) {
		t.Helper()
		eventually(t, fmt.Sprintf("%g objects are %s", want, state), func() bool {
			return testutil.ToFloat64(e.metrics.objects.WithLabelValues(state)) == want
		})
	}
	awaitCount(stateInvalid, 3)
	awaitCount(stateValid, 1)
	const metricName = "divvy_operator_invalid_object_info"
	err := testutil.GatherAndCompare(reg, strings.NewReader("# HELP "+metricName+" Custom resources that are not in force, or have targets that cannot be scraped, and why; 100 at most.\n# TYPE "+metricName+" gauge\n"+
		metricName+`{name="address",namespace="shop",reason="\"http://x\" is not a valid hostname"} 1
`+metricName+"{name=\"regex\",namespace=\"shop\",reason=\"endpoint[0]: relabelConfigs: [0]: invalid regex ( for relabel configuration: error parsing regexp: missing closing ): `^(?s:()$`\"} 1\n"+
		metricName+`{name="secret",namespace="shop",reason="endpoint[0]: authorization: failed to get authorization token of type \"\": unable to get secret \"gone\": get secrets shop/gone: secrets \"gone\" not found"} 1
`), metricName)
	if err != nil {
		t.Error(err)
	}
	// Fix the objects.
	s.Set("secrets", &corev1.Secret{Namespace: "shop", Name: "gone", Data: map[string][]byte{"k": []byte("hush")}})
	s.Set("podmonitors", podMonitor(t, "regex", webPort))
	eventually(t, "the regex is right", func() bool { return e.Objects()[2].Err == nil })
}

func TestSecretsAreResolvedAndRedacted(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("secrets", &corev1.Secret{Namespace: "shop", Name: "s", Data: map[string][]byte{"k": []byte("hush")}})
	s.Set("podmonitors", podMonitor(t, "m", `{selector: {}, podMetricsEndpoints: [{port: web, authorization: {credentials: {name: s, key: k}}}]}`))
	e, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	jobs := got.awaitJobs(t, "podMonitor/shop/m/0\n")
	if token := jobs[0].Scrape.HTTPClientConfig.Authorization.Credentials; token != "hush" {
		t.Errorf("token %q", token)
	}
	text, err := e.ScrapeConfig("shop", "m")
	if err != nil || strings.Contains(string(text), "hush") {
		t.Errorf("got %s, %v", text, err)
	}
	if n := s.RequestCount("list", "secrets") + s.RequestCount("watch", "secrets"); n > 0 {
		t.Error("secrets are listed")
	}
}

// Changes made during the outage are applied when the API server recovers.
func TestJobsAreKeptWhileServerIsDown(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Set("podmonitors", podMonitor(t, "m", webPort))
	e, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\n")
	lists := got.count()
	s.SetDown(true)
	eventually(t, "the outage is reported", func() bool { return e.Health() != nil })
	s.Set("pods", newPod("a", "10.0.0.7", nil))
	if !e.Synced() || got.count() != lists {
		t.Errorf("synced %v, %d lists were published", e.Synced(), got.count()-lists)
	}
	s.SetDown(false)
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.7:8080 job=shop/m instance=10.0.0.7:8080\n")
	eventually(t, "the server answers", func() bool { return e.Health() == nil })
}

func TestNoJobsArePublishedBeforeSync(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("podmonitors", podMonitor(t, "m", webPort))
	s.Deny("pods", http.StatusInternalServerError)
	e, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config(), SyncTimeout: time.Millisecond})
	eventually(t, "the list error is reported", func() bool {
		err := e.Health()
		return err != nil && strings.Contains(err.Error(), "list pods in namespace shop: ")
	})
	if e.Synced() || got.count() > 0 {
		t.Error("published before pods were seen")
	}
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Deny("pods", 0)
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\n")
	eventually(t, "synced", e.Synced)
	if n := got.count(); n != 1 {
		t.Errorf("%d lists; the first must be complete", n)
	}
}

func TestDenialIsReportedAndDoesNotBlockOtherObjects(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Deny("nodes", http.StatusForbidden)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Set("podmonitors", podMonitor(t, "m", webPort))
	s.Set("podmonitors", podMonitor(t, "n", `{selector: {}, attachMetadata: {node: true}, podMetricsEndpoints: [{port: web}]}`))
	e, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\npodMonitor/shop/n/0\n")
	for _, err := range []error{e.Health(), e.Objects()[1].Err} {
		if err == nil || !strings.Contains(err.Error(), " nodes: nodes is forbidden") || !strings.Contains(err.Error(), "allow it in a role") {
			t.Errorf("got %v", err)
		}
	}
	if err := e.Objects()[0].Err; err != nil {
		t.Errorf("the other: %v", err)
	}
	s.Set("nodes", &corev1.Node{Name: "n1"})
	s.Deny("nodes", 0)
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\npodMonitor/shop/n/0\n\t10.0.0.1:8080 job=shop/n instance=10.0.0.1:8080\n")
}

// A monitor whose namespaces change keeps its targets until the new watches have synced.
func TestOldTargetsStayUntilNewSourcesSync(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Set("podmonitors", podMonitor(t, "m", webPort))
	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	one := got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\n")
	s.Deny("pods", http.StatusInternalServerError)
	s.Set("podmonitors", podMonitor(t, "m", `{selector: {}, namespaceSelector: {matchNames: [shop, attic]}, podMetricsEndpoints: [{port: metrics}]}`))
	eventually(t, "the change is seen", func() bool { jobs, _ := got.lastJobs(); return jobs[0].Scrape != one[0].Scrape })
	s.Deny("pods", 0)
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:9090 job=shop/m instance=10.0.0.1:9090\n")
	for _, jobs := range got.lists {
		if len(jobs[0].Targets) != 1 {
			t.Errorf("a list had no targets:\n%s", formatJobs(jobs))
		}
	}
}

func TestClientSetupErrorIsReported(t *testing.T) {
	t.Parallel()
	e, _ := startEngine(t, Config{Kind: PodMonitors, API: &rest.Config{Host: "http://\x00"}})
	eventually(t, "the error is reported", func() bool {
		err := e.Health()
		return err != nil && strings.Contains(err.Error(), "set up Kubernetes client")
	})
}

func TestConfigIsChecked(t *testing.T) {
	f := func(c Config, want string) {
		t.Helper()
		if _, err := New(c); err == nil || err.Error() != want {
			t.Errorf("got %v; want %s", err, want)
		}
	}
	f(Config{}, "unknown kind of custom resource \"\"\nAPI server is not set\npublish is not set")
	full := Config{Kind: Probes, API: &rest.Config{}, Publish: func([]*Job) {}}
	full.Role = "pod"
	f(full, `unknown Kubernetes role "pod": use endpoints or endpointslice`)
	full.Role, full.Scrape = "", Defaults{Interval: time.Second, Timeout: time.Minute}
	f(full, "default scrape timeout 1m0s is greater than the default scrape interval 1s")
}

func TestMissingCRDIsReported(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Deny("podmonitors", http.StatusNotFound)
	e, _ := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	eventually(t, "the error is reported", func() bool {
		err := e.Health()
		return err != nil && strings.Contains(err.Error(), "list podmonitors: ")
	})
	if e.Synced() {
		t.Error("synced without the objects")
	}
}

// However many monitors there are, pods are watched once.
func TestOneWatchForAllMonitors(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	for i := range 50 {
		s.Set("podmonitors", podMonitor(t, fmt.Sprintf("m%02d", i), webPort))
	}
	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	eventually(t, "all jobs", func() bool { jobs, _ := got.lastJobs(); return len(jobs) == 50 })
	if n := s.RequestCount("list", "pods"); n != 1 {
		t.Errorf("pods were listed %d times", n)
	}
}

func TestExpiredVersionIsListedAgain(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("podmonitors", podMonitor(t, "m", webPort))
	_, got := startEngine(t, Config{Kind: PodMonitors, API: s.Config()})
	got.awaitJobs(t, "podMonitor/shop/m/0\n")
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Expire()
	got.awaitJobs(t, "podMonitor/shop/m/0\n\t10.0.0.1:8080 job=shop/m instance=10.0.0.1:8080\n")
}

// Unselected objects are ignored, and the component's rules are applied.
func TestSelectorsAndRulesOfTheComponent(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	mine := podMonitor(t, "mine", webPort)
	mine.Labels = map[string]string{"team": "a"}
	other := podMonitor(t, "other", webPort)
	elsewhere := podMonitor(t, "elsewhere", webPort)
	elsewhere.Namespace, elsewhere.Labels = "attic", mine.Labels
	for _, m := range []*monitoringv1.PodMonitor{mine, other, elsewhere} {
		s.Set("podmonitors", m)
	}
	selector, err := metav1.LabelSelectorAsSelector(&metav1.LabelSelector{MatchLabels: mine.Labels})
	if err != nil {
		t.Fatal(err)
	}
	rule := relabel.DefaultRelabelConfig
	rule.TargetLabel, rule.Replacement = "instance", "mine"
	cfg := Config{Kind: PodMonitors, API: s.Config(), Namespaces: []string{"shop", "cellar"}, Selector: selector, Rules: []*relabel.Config{&rule}}
	e, got := startEngine(t, cfg)
	one := got.awaitJobs(t, "podMonitor/shop/mine/0\n\t10.0.0.1:8080 job=shop/mine instance=mine\n")

	// An equivalent configuration leaves the jobs unchanged.
	cfg.Namespaces = []string{"cellar", "shop"}
	cfg.Publish = got.recordJobs
	cfg.Log = slog.New(slog.DiscardHandler)
	if err := e.Update(cfg); err != nil {
		t.Fatal(err)
	}
	eventually(t, "another list", func() bool { return got.count() == 2 })
	if two, _ := got.lastJobs(); one[0] != two[0] {
		t.Error("an update replaced an unchanged job")
	}
	cfg.Selector = nil
	if err := e.Update(cfg); err != nil {
		t.Fatal(err)
	}
	got.awaitJobs(t, "podMonitor/shop/mine/0\n\t10.0.0.1:8080 job=shop/mine instance=mine\n"+
		"podMonitor/shop/other/0\n\t10.0.0.1:8080 job=shop/other instance=mine\n")
}

// A dual-stack service has a slice for each IP family. Its pods are scraped once, through the first
// family.
func TestServiceMonitors(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	a := newPod("a", "10.0.0.1", nil)
	s.Set("pods", a)
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{"app": "web"}}
	both := corev1.IPFamilyPolicyPreferDualStack
	s.Set("services", &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{
		Ports: []corev1.ServicePort{{Name: "web", Port: 80}}, IPFamilyPolicy: &both, IPFamilies: []corev1.IPFamily{"IPv4", "IPv6"},
	}})
	ref := &corev1.ObjectReference{Kind: "Pod", Namespace: "shop", Name: "a"}
	//lint:ignore SA1019 clusters whose configuration says endpoints still have them
	s.Set("endpoints", &corev1.Endpoints{ObjectMeta: meta, Subsets: []corev1.EndpointSubset{{
		Addresses: []corev1.EndpointAddress{{IP: "10.0.0.1", TargetRef: ref}}, Ports: []corev1.EndpointPort{{Name: "web", Port: 8080}},
	}}})
	port := int32(8080)
	name := "web"
	ready := true
	for family, address := range map[discoveryv1.AddressType]string{"IPv4": "10.0.0.1", "IPv6": "fd00::1"} {
		slice := meta
		slice.Name, slice.Labels = "web-"+strings.ToLower(string(family)), map[string]string{discoveryv1.LabelServiceName: "web"}
		s.Set("endpointslices", &discoveryv1.EndpointSlice{ObjectMeta: slice, AddressType: family, Ports: []discoveryv1.EndpointPort{{Name: &name, Port: &port}},
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{address}, TargetRef: ref, Conditions: discoveryv1.EndpointConditions{Ready: &ready}}}})
	}
	s.Set("servicemonitors", parseObject(t, &monitoringv1.ServiceMonitor{}, "m", `{selector: {matchLabels: {app: web}}, endpoints: [{port: web}]}`))
	for _, role := range []string{"", "endpointslice"} {
		_, got := startEngine(t, Config{Kind: ServiceMonitors, API: s.Config(), Role: role})
		got.awaitJobs(t, "serviceMonitor/shop/m/0\n\t10.0.0.1:8080 job=web instance=10.0.0.1:8080\n")
	}
}

func TestProbes(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	path := networkingv1.PathTypePrefix
	s.Set("ingresses", &networkingv1.Ingress{
		Namespace: "shop", Name: "i",
		Spec: networkingv1.IngressSpec{Rules: []networkingv1.IngressRule{{
			Host: "shop.example",
			HTTP: &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{{Path: "/", PathType: &path}}},
		}}},
	})
	s.Set("probes", parseObject(t, &monitoringv1.Probe{}, "static", `{prober: {url: "p:9115"}, targets: {staticConfig: {static: [b, a]}}}`))
	s.Set("probes", parseObject(t, &monitoringv1.Probe{}, "ingress", `{prober: {url: "p:9115"}, targets: {ingress: {selector: {}}}}`))
	_, got := startEngine(t, Config{Kind: Probes, API: s.Config()})
	got.awaitJobs(t, "probe/shop/ingress\n\tp:9115 job=probe/shop/ingress instance=http://shop.example/\n"+
		"probe/shop/static\n\tp:9115 job=probe/shop/static instance=a\n\tp:9115 job=probe/shop/static instance=b\n")
}

func TestScrapeConfigs(t *testing.T) {
	t.Parallel()
	s := kubefake.Start(t)
	s.Set("pods", newPod("a", "10.0.0.1", nil))
	s.Set("scrapeconfigs", parseObject(t, &monitoringv1alpha1.ScrapeConfig{}, "static", `{staticConfigs: [{targets: ["a:1", "b:2"], labels: {job: j}}, {targets: ["c:3"]}]}`))
	s.Set("scrapeconfigs", parseObject(t, &monitoringv1alpha1.ScrapeConfig{}, "pods", `{kubernetesSDConfigs: [{role: Pod, namespaces: {names: [shop, attic]}}]}`))
	s.Set("scrapeconfigs", parseObject(t, &monitoringv1alpha1.ScrapeConfig{}, "ec2", `{ec2SDConfigs: [{region: eu}]}`))
	e, got := startEngine(t, Config{Kind: ScrapeConfigs, API: s.Config()})
	got.awaitJobs(t, strings.Join([]string{
		"scrapeConfig/shop/pods/kubernetes/0",
		"\t10.0.0.1:8080 job=scrapeConfig/shop/pods/kubernetes/0 instance=10.0.0.1:8080",
		"\t10.0.0.1:9090 job=scrapeConfig/shop/pods/kubernetes/0 instance=10.0.0.1:9090",
		"scrapeConfig/shop/static/static/0",
		"\ta:1 job=j instance=a:1",
		"\tb:2 job=j instance=b:2",
		"scrapeConfig/shop/static/static/1",
		"\tc:3 job=scrapeConfig/shop/static/static/1 instance=c:3",
	}, "\n")+"\n")
	i := slices.IndexFunc(e.Objects(), func(o ObjectStatus) bool { return o.Name == "ec2" })
	if err := e.Objects()[i].Err; err == nil || !strings.Contains(err.Error(), "discovery by ec2 is not supported") {
		t.Errorf("got %v", err)
	}
}
