package push

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/internal/memnet"
	"github.com/divvy-collector/divvy/internal/receivers/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A rig is a Writer that runs, and the receiver that it sends to. It lives in a synctest
// bubble.
type rig struct {
	*Writer
	*loki.Loki
	t       *testing.T
	cfg     Config
	http    *http.Server
	stop    func()
	streams map[string]*logs.Stream
	now     int64 // time of the last line, Unix ns

	intercept atomic.Pointer[interceptor]
}

// An interceptor sees each decompressed request before the receiver, and returns true if it responds.
type interceptor func(w http.ResponseWriter, body []byte) bool

func (g *rig) setIntercept(f interceptor) { g.intercept.Store(&f) }

func (g *rig) serve(w http.ResponseWriter, r *http.Request) {
	if f := g.intercept.Load(); f != nil && *f != nil {
		body, _ := io.ReadAll(r.Body)
		plain, _ := s2.Decode(nil, body) // the receiver reports an invalid body
		if (*f)(w, plain) {
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	g.Loki.ServeHTTP(w, r)
}

// newRig runs a Writer with one endpoint, changed by edit.
func newRig(t *testing.T, edit func(*Config)) *rig {
	t.Helper()
	net := memnet.New()
	g := &rig{t: t, Loki: loki.New(loki.Config{}), streams: map[string]*logs.Stream{}}
	g.http = &http.Server{Handler: http.HandlerFunc(g.serve)}
	listener := net.Listen("10.0.0.1:80")
	go func() { _ = g.http.Serve(listener) }()
	g.cfg = Config{
		Endpoints: []Endpoint{{URL: "http://10.0.0.1:80/loki/api/v1/push", Retry429: true, BatchWait: time.Second}},
		Dir:       "log", FS: vfs.NewMem(), Drain: time.Minute, Dial: net.Dialer("10.0.0.2"),
	}
	if edit != nil {
		edit(&g.cfg)
	}
	g.start()
	return g
}

// start runs a Writer on the rig's disk.
func (g *rig) start() {
	g.t.Helper()
	w, err := New(g.cfg)
	if err != nil {
		g.t.Fatal(err)
	}
	g.Writer = w
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = w.Run(ctx)
	}()
	g.stop = func() {
		cancel()
		<-done
	}
}

// end stops everything.
func (g *rig) end() {
	g.stop()
	_ = g.http.Close()
	synctest.Wait()
}

// entry returns a line of now of the stream with these labels, a nanosecond behind the last
// one at least.
func (g *rig) entry(text string, lset ...string) logs.Entry {
	key := fmt.Sprint(lset)
	if g.streams[key] == nil {
		g.streams[key] = &logs.Stream{Labels: labels.FromStrings(lset...)}
	}
	g.now = max(g.now+1, time.Now().UnixNano())
	return logs.Entry{Stream: g.streams[key], Time: g.now, Line: []byte(text)}
}

// append appends one line.
func (g *rig) append(text string, lset ...string) {
	g.t.Helper()
	if err := g.Append(g.t.Context(), []logs.Entry{g.entry(text, lset...)}); err != nil {
		g.t.Errorf("append: %v", err)
	}
}

// well checks what health says; empty: all is well.
func (g *rig) well(want string) {
	g.t.Helper()
	since, err := g.Health()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) || since.IsZero() {
		g.t.Errorf("health %v since %s; want %q", err, since, want)
	}
}

// texts returns the lines that the receiver has.
func (g *rig) texts() (list []string) {
	for _, l := range g.Lines() {
		list = append(list, l.Text)
	}
	return list
}

// inOrder checks that lines "stream number" came of each stream, from 0 to n-1.
func (g *rig) inOrder(streams, n int) {
	g.t.Helper()
	next := map[string]int{}
	for _, text := range g.texts() {
		stream, number, _ := strings.Cut(text, " ")
		if number != fmt.Sprint(next[stream]) {
			g.t.Fatalf("stream %s: %s came where %d was to", stream, number, next[stream])
		}
		next[stream]++
	}
	for s := range streams {
		if got := next[fmt.Sprint(s)]; got != n {
			g.t.Errorf("%d lines of stream %d came; want %d", got, s, n)
		}
	}
}
