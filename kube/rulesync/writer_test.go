package rulesync

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v2"
	"k8s.io/apimachinery/pkg/types"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// A fakeRuler responds as Cortex does.
type fakeRuler struct {
	mu      sync.Mutex
	groups  map[Place]string
	lists   int
	writes  []Place
	deletes []Place
	reject  func(p Place, text string) int // status code for a write; 0 accepts it
	format  func(text string) string       // reformats a group for listing
}

func (f *fakeRuler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var parts []string
	for p := range strings.SplitSeq(strings.Trim(strings.TrimPrefix(r.URL.EscapedPath(), "/api/v1/rules"), "/"), "/") {
		name, err := url.PathUnescape(p)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		parts = append(parts, name)
	}
	switch r.Method {
	case http.MethodGet:
		f.list(w)
	case http.MethodPost:
		body, _ := io.ReadAll(r.Body)
		var g groupSpec
		if err := yaml.UnmarshalStrict(body, &g); err != nil || len(parts) != 1 {
			http.Error(w, "unable to decode rule group", http.StatusBadRequest)
			return
		}
		p := Place{parts[0], g.Name}
		if f.reject != nil {
			if status := f.reject(p, string(body)); status != 0 {
				http.Error(w, "not this one", status)
				return
			}
		}
		f.groups[p], f.writes = string(body), append(f.writes, p)
		w.WriteHeader(http.StatusAccepted)
	case http.MethodDelete:
		p := Place{parts[0], parts[1]}
		delete(f.groups, p)
		f.deletes = append(f.deletes, p)
		w.WriteHeader(http.StatusAccepted)
	}
}

func (f *fakeRuler) list(w http.ResponseWriter) {
	f.lists++
	if len(f.groups) == 0 {
		http.Error(w, "no rule groups found", http.StatusNotFound)
		return
	}
	all := map[string][]yaml.MapSlice{}
	for p, text := range f.groups {
		if f.format != nil {
			text = f.format(text)
		}
		var g yaml.MapSlice
		if err := yaml.Unmarshal([]byte(text), &g); err != nil {
			panic(err)
		}
		all[p.Namespace] = append(all[p.Namespace], g)
	}
	text, _ := yaml.Marshal(all)
	_, _ = w.Write(text)
}

// counts returns how many groups there are, and how many were written and deleted.
func (f *fakeRuler) counts() (groups, writes, deletes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.groups), len(f.writes), len(f.deletes)
}

// awaitLists waits for n more list requests.
func (f *fakeRuler) awaitLists(t *testing.T, n int) {
	t.Helper()
	lists := func() int {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.lists
	}
	before := lists()
	await(t, "more list requests", func() bool { return lists() >= before+n })
}

// A rulerFixture is a fake Kubernetes API server and a fake ruler.
type rulerFixture struct {
	t     *testing.T
	api   *kubefake.Server
	ruler *fakeRuler
	url   string
}

func newRulerFixture(t *testing.T) *rulerFixture {
	s := &rulerFixture{t: t, api: kubefake.Start(t), ruler: &fakeRuler{groups: map[Place]string{}}}
	srv := httptest.NewServer(s.ruler)
	t.Cleanup(srv.Close)
	s.url = srv.URL + "/api/v1/rules"
	return s
}

// start runs a writer until the test ends.
func (f *rulerFixture) start(change func(*Config)) *Writer {
	w, stop := f.run(change)
	f.t.Cleanup(stop)
	return w
}

// run runs a writer until stop is called.
func (f *rulerFixture) run(change func(*Config)) (w *Writer, stop func()) {
	cfg := Config{
		API: f.api.Config(), Every: 200 * time.Millisecond, Log: slog.New(slog.DiscardHandler),
		Settings: Settings{Prefix: "alloy", Separator: "/"}, Ruler: Ruler{URL: f.url, Client: http.DefaultClient},
	}
	if change != nil {
		change(&cfg)
	}
	w = New(cfg)
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error)
	go func() { done <- w.Write(ctx, func() bool { return true }) }()
	return w, func() {
		cancel()
		if err := <-done; err != nil {
			f.t.Error(err)
		}
	}
}

// addObject creates an object with one rule.
func (f *rulerFixture) addObject(n int, expr string) {
	r := newRuleObject(f.t, fmt.Sprint("o", n), fmt.Sprintf("groups: [{name: g, rules: [{alert: A, expr: %q}]}]", expr))
	r.UID = types.UID(fmt.Sprintf("61061eff-4b08-4b19-8b5c-%012d", n))
	f.api.Set("prometheusrules", r)
}

// await waits until cond returns true.
func await(t *testing.T, desc string, cond func() bool) {
	t.Helper()
	tick, timeout := time.NewTicker(10*time.Millisecond), time.After(20*time.Second)
	defer tick.Stop()
	for !cond() {
		select {
		case <-tick.C:
		case <-timeout:
			t.Fatalf("timed out waiting for: %s", desc)
		}
	}
}

// A rejected object keeps its previous rules and is reported. The rules of deleted objects are
// removed.
func TestRejectedRuleDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	for n := range 20 {
		s.addObject(n, "up")
	}
	w := s.start(nil)
	await(t, "20 groups", func() bool { n, _, _ := s.ruler.counts(); return n == 20 })
	s.ruler.mu.Lock()
	s.ruler.reject = func(_ Place, text string) int {
		if strings.Contains(text, "bad") {
			return http.StatusBadRequest
		}
		return 0
	}
	s.ruler.mu.Unlock()
	s.addObject(3, "bad")
	s.addObject(20, "up")
	s.api.Delete("prometheusrules", "shop", "o5")
	await(t, "a new group and one less", func() bool { n, _, deletes := s.ruler.counts(); return n == 20 && deletes == 1 })
	await(t, "an error", func() bool {
		return slices.ContainsFunc(w.Status().Objects, func(o Object) bool {
			return o.Name == "o3" && strings.Contains(o.Err, "400: not this one")
		})
	})
	if st := w.Status(); st.Err != "" || len(st.Objects) != 20 {
		t.Errorf("%+v", st)
	}
}

// A ruler that reformats groups receives each of them once.
func TestReformattingRulerIsWrittenOnce(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	s.ruler.format = func(text string) string {
		return strings.ReplaceAll(text, "count_over_time", "COUNT") + "evaluated: true\n"
	}
	s.addObject(1, `count_over_time({a="b"}[1m]) > 1`)
	s.start(func(c *Config) { c.Settings.Language = LogQL })
	await(t, "a write", func() bool { _, writes, _ := s.ruler.counts(); return writes > 0 })
	s.ruler.awaitLists(t, 5)
	if _, writes, _ := s.ruler.counts(); writes != 1 {
		t.Errorf("%d writes", writes)
	}
}

// Two writers with the same prefix and different objects do not keep deleting each other's rules.
func TestWritersWithSamePrefixStopDeleting(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	s.addObject(1, "up")
	other := newRulerFixture(t)
	other.url = s.url
	other.addObject(2, "up")
	a, b := s.start(nil), other.start(nil)
	await(t, "a reported conflict", func() bool { return len(a.Status().Others)+len(b.Status().Others) > 0 })
	_, _, before := s.ruler.counts()
	s.ruler.awaitLists(t, 20)
	if n, _, after := s.ruler.counts(); after-before > 1 || n != 2 {
		t.Errorf("%d groups, %d deletes, then %d", n, before, after)
	}
}

func TestRulerIsSyncedAfterOutage(t *testing.T) {
	t.Parallel()
	s := newRulerFixture(t)
	s.ruler.reject = func(Place, string) int { return http.StatusServiceUnavailable }
	for n := range 5 {
		s.addObject(n, "up")
	}
	w := s.start(nil)
	await(t, "an error", func() bool { return strings.Contains(w.Status().Err, "503") })
	s.ruler.mu.Lock()
	s.ruler.reject = nil
	s.ruler.mu.Unlock()
	await(t, "all groups", func() bool { n, _, _ := s.ruler.counts(); return n == 5 && w.Status().Err == "" })
}
