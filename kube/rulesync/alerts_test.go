package rulesync

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"go.yaml.in/yaml/v2"
	corev1 "k8s.io/api/core/v1"
	kyaml "sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// A fakeAlertmanager responds as Cortex does.
type fakeAlertmanager struct {
	mu       sync.Mutex
	document string // "" if there is none
	reads    int
	writes   int
	status   func(text string) int // status code for a write; 0 accepts it
}

func (f *fakeAlertmanager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Method == http.MethodGet {
		f.reads++
		if f.document == "" {
			http.Error(w, "alertmanager storage object not found", http.StatusNotFound)
			return
		}
		_, _ = io.WriteString(w, f.document)
		return
	}
	body, _ := io.ReadAll(r.Body)
	f.writes++
	if f.status != nil {
		if status := f.status(string(body)); status != 0 {
			http.Error(w, "error validating Alertmanager config: no such thing", status)
			return
		}
	}
	f.document = string(body)
	w.WriteHeader(http.StatusCreated)
}

// set calls change with the server locked.
func (f *fakeAlertmanager) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// config returns the stored configuration and the number of writes.
func (f *fakeAlertmanager) config() (string, int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var d Document
	if err := yaml.Unmarshal([]byte(f.document), &d); err != nil {
		panic(err)
	}
	return d.Config, f.writes
}

// awaitReads waits for n more reads of the configuration.
func (f *fakeAlertmanager) awaitReads(t *testing.T, n int) {
	t.Helper()
	reads := func() int {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.reads
	}
	before := reads()
	await(t, "more reads", func() bool { return reads() >= before+n })
}

const baseConfig = "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n"

// An alertFixture is a fake Kubernetes API server and a fake Alertmanager.
type alertFixture struct {
	t      *testing.T
	api    *kubefake.Server
	server *fakeAlertmanager
	url    string
}

func newAlertFixture(t *testing.T) *alertFixture {
	s := &alertFixture{t: t, api: kubefake.Start(t), server: &fakeAlertmanager{}}
	srv := httptest.NewServer(s.server)
	t.Cleanup(srv.Close)
	s.url = srv.URL + "/api/v1/alerts"
	return s
}

// start runs a writer until the test ends.
func (f *alertFixture) start(base string) *Alerts {
	return f.startWith(AlertsConfig{
		Base: Base{Config: base, Strategy: "OnNamespace"}, Server: Alertmanager{URL: f.url, Client: http.DefaultClient}, Log: slog.New(slog.DiscardHandler),
	})
}

// startWith runs a writer with other settings.
func (f *alertFixture) startWith(cfg AlertsConfig) *Alerts {
	cfg.API, cfg.Every = f.api.Config(), 200*time.Millisecond
	a := NewAlerts(cfg)
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error)
	go func() { done <- a.Write(ctx, func() bool { return true }) }()
	f.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			f.t.Error(err)
		}
	})
	return a
}

// addObject creates an object that sends to a URL in a Secret.
func (f *alertFixture) addObject(name, secret string) {
	f.addSpec(name, fmt.Sprintf("{route: {receiver: hook}, receivers: [{name: hook, webhookConfigs: [{urlSecret: {name: %s, key: url}}]}]}", secret))
}

// addSpec creates an object.
func (f *alertFixture) addSpec(name, spec string) {
	o := &monitoringv1alpha1.AlertmanagerConfig{Namespace: "shop", Name: name}
	if err := kyaml.UnmarshalStrict([]byte(spec), &o.Spec); err != nil {
		f.t.Fatal(err)
	}
	f.api.Set("alertmanagerconfigs", o)
}

func (f *alertFixture) addSecret(name, url string) {
	f.api.Set("secrets", &corev1.Secret{Namespace: "shop", Name: name, Data: map[string][]byte{"url": []byte(url)}})
}

// awaitConfig waits until the server's configuration contains all texts. A text with the prefix "!"
// must be absent.
func (f *alertFixture) awaitConfig(texts ...string) {
	f.t.Helper()
	await(f.t, fmt.Sprint(texts), func() bool {
		config, _ := f.server.config()
		for _, text := range texts {
			text, not := strings.CutPrefix(text, "!")
			if strings.Contains(config, text) == not {
				return false
			}
		}
		return true
	})
}

func errorOf(a *Alerts, name string) string {
	for _, o := range a.Status().Objects {
		if o.Name == name {
			return o.Err
		}
	}
	return ""
}

// An object's routes match the alerts of its namespace. Only the object whose Secret is missing is
// omitted.
func TestObjectsBecomeOneConfiguration(t *testing.T) {
	t.Parallel()
	s := newAlertFixture(t)
	s.addSecret("one", "http://one.example/")
	s.addObject("a", "one")
	s.addObject("b", "missing")
	a := s.start(baseConfig)
	s.awaitConfig("http://one.example/", `namespace="shop"`, "receiver: nobody", "shop/a/hook", "!shop/b")
	await(t, "an error", func() bool { return strings.Contains(errorOf(a, "b"), "missing") })
	if err := errorOf(a, "a") + a.Status().Err; err != "" {
		t.Error(err)
	}
	s.server.awaitReads(t, 5)
	if _, writes := s.server.config(); writes != 1 {
		t.Errorf("%d writes", writes)
	}
	s.api.Delete("alertmanagerconfigs", "shop", "a")
	s.awaitConfig("!shop/a")
}

// A rejected object also keeps its last accepted version.
func TestRejectedAlertmanagerConfigDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	s := newAlertFixture(t)
	for _, name := range []string{"good", "bad", "better"} {
		s.addSecret(name, "http://"+name+".example/")
	}
	for n := range 8 {
		s.addObject(fmt.Sprint("o", n), "good")
	}
	s.addObject("o5", "bad")
	s.server.status = func(text string) int {
		if strings.Contains(text, "bad.example") {
			return http.StatusBadRequest
		}
		return 0
	}
	a := s.start(baseConfig)
	s.awaitConfig("shop/o0/", "shop/o4/", "!shop/o5/", "shop/o6/", "shop/o7/")
	await(t, "an error", func() bool { return strings.Contains(errorOf(a, "o5"), "no such thing") })
	_, before := s.server.config()
	s.server.awaitReads(t, 5)
	if _, after := s.server.config(); after != before {
		t.Errorf("%d writes, then %d", before, after)
	}
	s.addObject("o5", "better")
	s.awaitConfig("shop/o5/", "better.example")
	s.addObject("o5", "bad")
	s.addObject("o1", "better")
	await(t, "an error", func() bool { return errorOf(a, "o5") != "" })
	s.awaitConfig("shop/o5/", "better.example", "!bad.example")
}

// The error is attributed to the base configuration, not to the objects.
func TestRejectedBaseIsReported(t *testing.T) {
	t.Parallel()
	s := newAlertFixture(t)
	s.addSecret("one", "http://one.example/")
	s.addObject("a", "one")
	s.addObject("b", "one")
	s.server.status = func(string) int { return http.StatusBadRequest }
	a := s.start(baseConfig)
	await(t, "an error", func() bool { return strings.Contains(a.Status().Err, "global_config") })
	if err := errorOf(a, "a"); err != "" {
		t.Error(err)
	}
}

// Another writer's configuration is replaced once. If it is restored, it is left in place and
// reported.
func TestCompetingWritersStopOverwritingConfiguration(t *testing.T) {
	t.Parallel()
	s := newAlertFixture(t)
	other := newAlertFixture(t)
	other.url = s.url
	a := s.start(baseConfig)
	b := other.start(strings.ReplaceAll(baseConfig, "nobody", "somebody"))
	await(t, "a reported conflict", func() bool { return len(a.Status().Others)+len(b.Status().Others) > 0 })
	s.server.awaitReads(t, 10)
	_, before := s.server.config()
	s.server.awaitReads(t, 10)
	if _, after := s.server.config(); after != before {
		t.Errorf("%d writes, then %d", before, after)
	}
}

func TestAlertmanagerIsSyncedAfterOutage(t *testing.T) {
	t.Parallel()
	s := newAlertFixture(t)
	s.server.status = func(string) int { return http.StatusServiceUnavailable }
	a := s.start(baseConfig)
	await(t, "an error", func() bool { return strings.Contains(a.Status().Err, "503") })
	s.server.set(func() { s.server.status = nil })
	s.awaitConfig("receiver: nobody")
	await(t, "no error", func() bool { return a.Status().Err == "" })
}

// A version that cannot be rendered would make every later document fail.
func TestObjectWithDeletedSecretHasNoVersion(t *testing.T) {
	o := &monitoringv1alpha1.AlertmanagerConfig{Namespace: "shop", Name: "a"}
	spec := "{route: {receiver: hook}, receivers: [{name: hook, webhookConfigs: [{urlSecret: {name: one, key: url}}]}]}"
	if err := kyaml.UnmarshalStrict([]byte(spec), &o.Spec); err != nil {
		t.Fatal(err)
	}
	lookup := func(translate.Ref) (c translate.Content, err error) { return c, errors.New("deleted") }
	version, err := Base{Config: baseConfig, Strategy: "OnNamespace"}.renderObject(t.Context(), o, lookup)
	if version != nil || err == nil || !strings.Contains(err.Error(), "deleted") {
		t.Errorf("got %v, %v; want only the error of the lookup", version, err)
	}
}
