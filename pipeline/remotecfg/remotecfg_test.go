package remotecfg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/condition"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fakeServer implements the collector.v1 protocol.
type fakeServer struct {
	collectorv1connect.UnimplementedCollectorServiceHandler

	mu         sync.Mutex
	text       string
	down       bool
	registered map[string]*collectorv1.RegisterCollectorRequest
	polls      int
	sent       int // number of configurations sent
	statuses   []*collectorv1.RemoteConfigStatus
}

func (f *fakeServer) RegisterCollector(_ context.Context, r *connect.Request[collectorv1.RegisterCollectorRequest]) (*connect.Response[collectorv1.RegisterCollectorResponse], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.down {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("closed today"))
	}
	f.registered[r.Msg.Id] = r.Msg
	return connect.NewResponse(&collectorv1.RegisterCollectorResponse{}), nil
}

func (f *fakeServer) GetConfig(_ context.Context, r *connect.Request[collectorv1.GetConfigRequest]) (*connect.Response[collectorv1.GetConfigResponse], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.polls++
	switch {
	case f.down:
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("closed today"))
	case f.registered[r.Msg.Id] == nil:
		return nil, connect.NewError(connect.CodeNotFound, errors.New("never heard of it"))
	}
	if r.Msg.RemoteConfigStatus != nil {
		f.statuses = append(f.statuses, r.Msg.RemoteConfigStatus)
	}
	hash := "hash of " + f.text
	if r.Msg.Hash == hash {
		return connect.NewResponse(&collectorv1.GetConfigResponse{Hash: hash, NotModified: true}), nil
	}
	f.sent++
	return connect.NewResponse(&collectorv1.GetConfigResponse{Hash: hash, Content: f.text}), nil
}

func (f *fakeServer) set(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// A fakeCollector loads any configuration that does not start with "wrong".
type fakeCollector struct {
	mu     sync.Mutex
	loaded []string
}

func (c *fakeCollector) load(text string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if strings.HasPrefix(text, "wrong") {
		return errors.New("line 1 makes no sense")
	}
	if len(c.loaded) == 0 || c.loaded[len(c.loaded)-1] != text {
		c.loaded = append(c.loaded, text)
	}
	return nil
}

func (c *fakeCollector) last() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.loaded) == 0 {
		return "nothing yet"
	}
	return c.loaded[len(c.loaded)-1]
}

func startFakeServer(t *testing.T, text string) (*fakeServer, *Server) {
	f := &fakeServer{text: text, registered: map[string]*collectorv1.RegisterCollectorRequest{}}
	_, handler := collectorv1connect.NewCollectorServiceHandler(f)
	srv := httptest.NewServer(handler)
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(func() {
		client.CloseIdleConnections()
		srv.Close()
	})
	return f, &Server{URL: srv.URL, ID: "c1", Name: "one", Attributes: map[string]string{"team": "shop"}, Version: "v1", Every: 10 * time.Millisecond, Client: client}
}

// startCollector polls s until the returned function is called.
func startCollector(t *testing.T, dir string, s *Server) (*fakeCollector, *Follower, func()) {
	c := &fakeCollector{}
	f := New(OpenStore(dir), c.load, slog.New(slog.DiscardHandler))
	f.Set(s)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { f.Run(ctx); close(done) }()
	stop := sync.OnceFunc(func() { cancel(); <-done })
	t.Cleanup(stop)
	return c, f, stop
}

func await(t *testing.T, desc string, cond func() bool) {
	t.Helper()
	tick, timeout := time.NewTicker(5*time.Millisecond), time.After(20*time.Second)
	defer tick.Stop()
	for !cond() {
		select {
		case <-tick.C:
		case <-timeout:
			t.Fatalf("timed out waiting for: %s", desc)
		}
	}
}

// A collector registers, and receives and loads each configuration once.
func TestConfigIsSentOnceAndLoaded(t *testing.T) {
	t.Parallel()
	f, s := startFakeServer(t, "one")
	c, _, _ := startCollector(t, t.TempDir(), s)
	await(t, "one", func() bool { return c.last() == "one" })
	f.set(func() { f.text = "two" })
	await(t, "two", func() bool { return c.last() == "two" })
	f.set(func() { f.polls = 0 })
	await(t, "more polls", func() bool { f.mu.Lock(); defer f.mu.Unlock(); return f.polls > 3 })
	f.set(func() {
		registration := f.registered["c1"]
		if f.sent != 2 || registration.Name != "one" || registration.LocalAttributes["team"] != "shop" || registration.LocalAttributes["collector.version"] != "v1" || registration.LocalAttributes["collector.os"] == "" {
			t.Errorf("%d texts, %v", f.sent, registration)
		}
	})
}

// An invalid configuration does not replace the running or the stored one, and its error is
// reported to the server.
func TestInvalidConfigIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f, s := startFakeServer(t, "one")
	c, _, stop := startCollector(t, dir, s)
	await(t, "one", func() bool { return c.last() == "one" })
	f.set(func() { f.text = "wrong" })
	await(t, "a report", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return slices.ContainsFunc(f.statuses, func(s *collectorv1.RemoteConfigStatus) bool {
			return s.Status == collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_FAILED && s.ErrorMessage == "line 1 makes no sense"
		})
	})
	if c.last() != "one" {
		t.Errorf("runs %q", c.last())
	}
	stop()
	f.set(func() { f.down = true })
	again, _, _ := startCollector(t, dir, s)
	await(t, "the last good text", func() bool { return again.last() == "one" })
}

// If the server is down, a collector starts with the last valid configuration, even if its other
// settings have changed. It registers again if the server has lost the registration.
func TestCollectorStartsWithoutItsServer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f, s := startFakeServer(t, "one")
	c, _, stop := startCollector(t, dir, s)
	await(t, "one", func() bool { return c.last() == "one" })
	stop()
	f.set(func() {
		f.down = true
		f.text = "two"
		f.registered = map[string]*collectorv1.RegisterCollectorRequest{}
	})
	other := *s
	other.Attributes = nil
	c, follower, _ := startCollector(t, dir, &other)
	await(t, "the last good text", func() bool { return c.last() == "one" })
	f.set(func() { f.down = false })
	await(t, "two", func() bool { return c.last() == "two" })
	f.set(func() { f.text, f.registered = "three", map[string]*collectorv1.RegisterCollectorRequest{} })
	await(t, "three", func() bool { return c.last() == "three" })
	follower.Set(nil)
	await(t, "nothing", func() bool { return c.last() == "" })
}

// A corrupt file is treated as missing, and the collector ID persists.
func TestFilesOnDisk(t *testing.T) {
	dir := t.TempDir()
	s := &Server{URL: "http://h", ID: "c"}
	if err := OpenStore(dir).writeConfig(s, storedConfig{Hash: "h", Content: "text"}); err != nil {
		t.Fatal(err)
	}
	if got := OpenStore(dir).readConfig(s); got.Content != "text" {
		t.Errorf("got %v", got)
	}
	if err := os.WriteFile(OpenStore(dir).filePath(s), []byte(`{"hash": "h", "cont`), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := OpenStore(dir).readConfig(s); got != (storedConfig{}) {
		t.Errorf("got %v", got)
	}
	first, err := ID(dir)
	second, again := ID(dir)
	if cmp.Or(err, again) != nil || first == "" || first != second {
		t.Errorf("%q %v, then %q %v", first, err, second, again)
	}
	if err := os.WriteFile(filepath.Join(dir, "alloy_seed.json"), []byte(`{"UID": "of-alloy", "created_at": "2026-01-01T00:00:00Z", "version": "v1"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if id, err := ID(dir); id != "of-alloy" || err != nil {
		t.Errorf("%q %v", id, err)
	}
}

func TestFaultsAreConditionsUntilTheyEnd(t *testing.T) {
	t.Parallel()
	server, s := startFakeServer(t, "one")
	_, follower, _ := startCollector(t, t.TempDir(), s)
	f := func(change func(), endpoints ...string) {
		t.Helper()
		server.set(change)
		await(t, fmt.Sprint("conditions of ", endpoints), func() bool {
			return slices.EqualFunc(follower.Conditions(), endpoints, func(c condition.Condition, e string) bool { return c.Endpoint == e })
		})
	}

	f(func() { server.text = "wrong" }, configName)
	f(func() { server.text = "two" })
	f(func() { server.down = true }, serverName)
	f(func() { server.down = false })
	f(func() { server.down = true }, serverName)
	f(func() { follower.Set(nil) })
}
