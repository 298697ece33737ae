package remotecfg

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"
)

// A recordingServer records the reports of a collector and its loads. It is an http.RoundTripper.
type recordingServer struct {
	collectorv1connect.UnimplementedCollectorServiceHandler
	t *testing.T

	mu         sync.Mutex
	text, hash string
	err        error // the result of GetConfig
	hang       bool  // UnregisterCollector does not respond
	events     []string
}

func (s *recordingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hang && strings.HasSuffix(r.URL.Path, "/UnregisterCollector") {
		<-r.Context().Done()
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	_, handler := collectorv1connect.NewCollectorServiceHandler(s)
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w.Result(), nil
}

func (s *recordingServer) RegisterCollector(context.Context, *connect.Request[collectorv1.RegisterCollectorRequest]) (*connect.Response[collectorv1.RegisterCollectorResponse], error) {
	return connect.NewResponse(&collectorv1.RegisterCollectorResponse{}), nil
}

func (s *recordingServer) UnregisterCollector(_ context.Context, r *connect.Request[collectorv1.UnregisterCollectorRequest]) (*connect.Response[collectorv1.UnregisterCollectorResponse], error) {
	s.events = append(s.events, "unregister "+r.Msg.Id)
	return connect.NewResponse(&collectorv1.UnregisterCollectorResponse{}), nil
}

func (s *recordingServer) GetConfig(_ context.Context, r *connect.Request[collectorv1.GetConfigRequest]) (*connect.Response[collectorv1.GetConfigResponse], error) {
	if s.err != nil {
		return nil, s.err
	}
	if status := r.Msg.RemoteConfigStatus; status != nil {
		s.events = append(s.events, strings.TrimPrefix(status.Status.String(), "RemoteConfigStatuses_"))
	}
	if file := r.Msg.EffectiveConfig.GetConfigMap().GetConfigMap()[""]; file != nil {
		s.events = append(s.events, fmt.Sprintf("effective %s (%s)", file.Body, file.ContentType))
	}
	return connect.NewResponse(&collectorv1.GetConfigResponse{Content: s.text, Hash: s.hash}), nil
}

func (s *recordingServer) load(text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if text != "" {
		s.events = append(s.events, "load "+text)
	}
	if text == "wrong" {
		return errors.New("syntax error")
	}
	return nil
}

func (s *recordingServer) settings() *Server {
	return &Server{URL: "http://127.0.0.1", ID: "c1", Every: time.Minute, Client: &http.Client{Transport: s}}
}

func (s *recordingServer) startFollower(dir string) (f *Follower, stop func()) {
	f = New(OpenStore(dir), s.load, slog.New(slog.DiscardHandler))
	f.Set(s.settings())
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { f.Run(ctx) })
	return f, func() { cancel(); wg.Wait() }
}

func (s *recordingServer) respondWith(text, hash string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = text
	s.hash = hash
	s.err = err
}

// expectEvents checks the events up to the end of the next five polls.
func (s *recordingServer) expectEvents(want ...string) {
	s.t.Helper()
	time.Sleep(5*time.Minute + time.Second)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.events, want) {
		s.t.Errorf("got %q, want %q", s.events, want)
	}
	s.events = nil
}

func TestSameTextIsReportedOnceAndLoadedUntilItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := &recordingServer{t: t, text: "one"}, t.TempDir()
		_, stop := s.startFollower(dir)
		defer stop()
		s.expectEvents("load one", "APPLIED", "effective one (text/plain)")
		file := OpenStore(dir).filePath(s.settings())
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		s.expectEvents()
		if _, err := os.Stat(file); err == nil {
			t.Error("the same text was stored again")
		}
		s.respondWith("one", "new hash", nil)
		s.expectEvents("APPLIED")
		s.respondWith("wrong", "", nil)
		const retry = "load wrong"
		s.expectEvents("load wrong", "FAILED", retry, retry, retry, retry)
		s.respondWith("", "", connect.NewError(connect.CodeNotFound, errors.New("unknown collector")))
		s.expectEvents(retry, retry, retry, retry, retry)
		s.respondWith("wrong", "", nil)
		s.expectEvents("FAILED", "effective one (text/plain)", retry, retry, retry, retry, retry)
		s.respondWith("two", "", nil)
		s.expectEvents("load two", "APPLIED", "effective two (text/plain)")
	})
}

func TestCollectorUnregistersOnlyWhenItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := &recordingServer{t: t, text: "one"}, t.TempDir()
		f, stop := s.startFollower(dir)
		s.expectEvents("load one", "APPLIED", "effective one (text/plain)")
		f.Set(s.settings()) // as a reload does
		s.expectEvents("load one", "APPLIED", "effective one (text/plain)")
		stop()
		s.expectEvents("unregister c1")

		s.hang = true
		_, stop = s.startFollower(dir)
		s.expectEvents("load one", "APPLIED", "effective one (text/plain)")
		start := time.Now()
		stop()
		if d := time.Since(start); d != time.Second {
			t.Errorf("stopping took %s with a server that does not respond, want 1s", d)
		}
	})
}
