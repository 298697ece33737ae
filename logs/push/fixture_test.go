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

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fixture is a running Writer and its receiver, in a synctest bubble.
type fixture struct {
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

func (fx *fixture) setIntercept(f interceptor) { fx.intercept.Store(&f) }

func (fx *fixture) serve(w http.ResponseWriter, r *http.Request) {
	if f := fx.intercept.Load(); f != nil && *f != nil {
		body, _ := io.ReadAll(r.Body)
		plain, _ := s2.Decode(nil, body) // the receiver reports an invalid body
		if (*f)(w, plain) {
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	fx.Loki.ServeHTTP(w, r)
}

// newFixture runs a Writer with one endpoint, changed by edit.
func newFixture(t *testing.T, edit func(*Config)) *fixture {
	t.Helper()
	net := testnet.New()
	fx := &fixture{t: t, Loki: loki.New(loki.Config{}), streams: map[string]*logs.Stream{}}
	fx.http = &http.Server{Handler: http.HandlerFunc(fx.serve)}
	listener := net.Listen("10.0.0.1:80")
	go func() { _ = fx.http.Serve(listener) }()
	t.Cleanup(func() { time.Sleep(time.Second) }) // net/http keeps a connection for 500 ms after an unread body
	fx.cfg = Config{
		Endpoints: []Endpoint{{URL: "http://10.0.0.1:80/loki/api/v1/push", Retry429: true, BatchWait: time.Second}},
		Dir:       "log", FS: vfs.NewMem(), Drain: time.Minute, Dial: net.Dialer("10.0.0.2"),
	}
	if edit != nil {
		edit(&fx.cfg)
	}
	fx.start()
	return fx
}

// start runs a Writer on the fixture's disk.
func (fx *fixture) start() {
	fx.t.Helper()
	w, err := New(fx.cfg)
	if err != nil {
		fx.t.Fatal(err)
	}
	fx.Writer = w
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = w.Run(ctx)
	}()
	fx.stop = func() {
		cancel()
		<-done
	}
}

// close stops the Writer and the receiver.
func (fx *fixture) close() {
	fx.stop()
	_ = fx.http.Close()
	synctest.Wait()
}

// newEntry returns a line with these labels and the current time, at least a nanosecond after the
// previous line.
func (fx *fixture) newEntry(text string, lset ...string) logs.Entry {
	key := fmt.Sprint(lset)
	if fx.streams[key] == nil {
		fx.streams[key] = &logs.Stream{Labels: labels.FromStrings(lset...)}
	}
	fx.now = max(fx.now+1, time.Now().UnixNano())
	return logs.Entry{Stream: fx.streams[key], Time: fx.now, Line: []byte(text)}
}

func (fx *fixture) appendLine(text string, lset ...string) {
	fx.t.Helper()
	if err := fx.Append(fx.t.Context(), []logs.Entry{fx.newEntry(text, lset...)}); err != nil {
		fx.t.Errorf("append: %v", err)
	}
}

// checkHealth checks that the health error contains want, or is nil if want is empty.
func (fx *fixture) checkHealth(want string) {
	fx.t.Helper()
	since, err := fx.Health()
	if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) || since.IsZero() {
		fx.t.Errorf("health %v since %s; want %q", err, since, want)
	}
}

// receivedLines returns the lines that the receiver has.
func (fx *fixture) receivedLines() (list []string) {
	for _, l := range fx.Lines() {
		list = append(list, l.Text)
	}
	return list
}

// checkOrder checks that the lines "stream number" arrived for each stream, in order from 0 to n-1.
func (fx *fixture) checkOrder(streams, n int) {
	fx.t.Helper()
	next := map[string]int{}
	for _, text := range fx.receivedLines() {
		stream, number, _ := strings.Cut(text, " ")
		if number != fmt.Sprint(next[stream]) {
			fx.t.Fatalf("stream %s: got line %s; want %d", stream, number, next[stream])
		}
		next[stream]++
	}
	for s := range streams {
		if got := next[fmt.Sprint(s)]; got != n {
			fx.t.Errorf("%d lines of stream %d came; want %d", got, s, n)
		}
	}
}
