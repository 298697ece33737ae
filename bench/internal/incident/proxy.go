package incident

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// A proxy delays and counts a collector's requests. It passes responses on unchanged.
type proxy struct {
	next       httputil.ReverseProxy
	latency    time.Duration
	isDown     atomic.Bool
	isDraining atomic.Bool  // there is no latency
	requests   atomic.Int64 // without those of an outage

	mu         sync.Mutex
	rejections strings.Builder
}

func newProxy(writeURL url.URL, latency time.Duration) *proxy {
	p := &proxy{latency: latency}
	p.next.Rewrite = func(r *httputil.ProxyRequest) { *r.Out.URL = writeURL }
	p.next.ModifyResponse = p.recordRejection
	p.next.ErrorLog = log.New(io.Discard, "", 0) // stopping collectors cancel their requests
	return p
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.isDown.Load() {
		http.Error(w, "the receiver is down", http.StatusServiceUnavailable)
		return
	}

	p.requests.Add(1)
	if !p.isDraining.Load() {
		time.Sleep(p.latency)
	}
	p.next.ServeHTTP(w, r)
}

// playOutage responds with 503 for d, and returns the end of the outage. That is the collector's
// next request, so that the phase of its backoff does not decide how many samples expire. A backoff
// beyond maxBackoff does count against the collector.
func (p *proxy) playOutage(ctx context.Context, d time.Duration) (end time.Time, err error) {
	p.isDown.Store(true)
	backoff.Sleep(ctx, d)
	before := p.requests.Load()
	p.isDown.Store(false)

	deadline := time.Now().Add(maxBackoff)
	for ctx.Err() == nil && p.requests.Load() == before && time.Now().Before(deadline) {
		backoff.Sleep(ctx, 10*time.Millisecond)
	}
	return time.Now(), ctx.Err()
}

func (p *proxy) recordRejection(resp *http.Response) error {
	if resp.StatusCode/100 == 2 {
		return nil
	}

	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(body))

	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(&p.rejections, "%s %d %q\n", time.Now().Format(time.TimeOnly), resp.StatusCode, body)
	return err
}

// listRejections returns a line with the time, status and body of each rejection.
func (p *proxy) listRejections() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rejections.String()
}
