package testbed

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
	"golang.org/x/time/rate"
)

// ReceiverConfig configures how much detail a Receiver records.
type ReceiverConfig struct {
	LateAfter time.Duration // lag above which a scrape counts as late; 0: 10 s
	Verify    bool          // track the newest timestamp of every series, to check order and count series
	Record    bool          // keep every sample: see Receiver.Series
}

// A Receiver accepts and counts snappy-compressed remote write 1.0 and 2.0 requests. It responds to
// other encodings with 415, so that a client that tries zstd first falls back.
//
// It is safe for concurrent use.
type Receiver struct {
	mu            sync.Mutex
	cfg           ReceiverConfig
	fault         Fault
	faultChanged  chan struct{} // closed when fault is replaced
	limiter       *rate.Limiter // of fault.RateLimit
	faultRequests int64         // requests since fault was set
	ledger        ledger
}

// A Fault is a failure that a Receiver simulates. The zero value is no fault. Fields can be
// combined; the latency applies first.
type Fault struct {
	Latency     time.Duration // before any response
	Every       int           // fail only every n-th request; 0: all
	Status      int           // respond with this status
	RetryAfter  time.Duration // with the header Retry-After, in whole seconds
	Text        string        // response body
	Hang        bool          // block until the fault is replaced or the client disconnects
	Reset       bool          // reset the connection
	Taken       bool          // accept the request anyway, so that only the response is lost
	RejectLabel string        // respond with 400 if any series has this label

	RateLimit    float64                  // respond with 429 to requests beyond this many per second; 0: no limit
	RetryAfterOf map[string]time.Duration // replaces RetryAfter, by the request's NodeHeader
}

// overridesResponse reports whether f determines the response regardless of the request.
func (f Fault) overridesResponse() bool { return f.Status != 0 || f.Hang || f.Reset }

// NewReceiver returns a Receiver without a fault.
func NewReceiver(cfg ReceiverConfig) *Receiver {
	if cfg.LateAfter == 0 {
		cfg.LateAfter = 10 * time.Second
	}
	r := &Receiver{cfg: cfg, faultChanged: make(chan struct{})}
	r.ledger.init(cfg)
	return r
}

// SetFault replaces the fault. Requests that hang lose their connection.
func (r *Receiver) SetFault(f Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()

	close(r.faultChanged)
	r.faultChanged = make(chan struct{})

	r.fault = f
	r.faultRequests = 0
	r.limiter = rate.NewLimiter(rate.Limit(f.RateLimit), max(1, int(f.RateLimit)))
}

// Report returns the counts so far.
func (r *Receiver) Report() Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ledger.snapshot()
}

// Series returns all samples by the text of their labels, in the order in
// which they arrived. It needs ReceiverConfig.Record.
func (r *Receiver) Series() map[string][]Point { return r.SelectSeries("") }

// SelectSeries is like Series for the series whose labels contain the text. Requests wait while
// the samples are copied, so a test that polls should select few series.
func (r *Receiver) SelectSeries(text string) map[string][]Point {
	r.mu.Lock()
	defer r.mu.Unlock()

	all := map[string][]Point{}
	for name, points := range r.ledger.recorded {
		if strings.Contains(name, text) {
			all[name] = slices.Clone(points)
		}
	}
	return all
}

// nextFault returns the fault that applies to the next request of a node, and a channel that is
// closed when the fault is replaced.
func (r *Receiver) nextFault(node string) (Fault, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()

	f := r.fault
	r.faultRequests++
	if wait, differs := f.RetryAfterOf[node]; differs {
		f.RetryAfter = wait
	}

	switch {
	case f.RateLimit > 0 && !r.limiter.Allow():
		f = Fault{Status: http.StatusTooManyRequests, RetryAfter: f.RetryAfter, Text: "rate limit exceeded"}
	case f.Every > 1 && r.faultRequests%int64(f.Every) != 0:
		f = Fault{Latency: f.Latency}
	}
	return f, r.faultChanged
}

// ServeHTTP handles a remote write request.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return
	}

	f, faultChanged := r.nextFault(req.Header.Get(NodeHeader))
	if !sleepContext(req.Context(), f.Latency) {
		return
	}
	if f.overridesResponse() && !f.Taken {
		r.countRejection()
		f.writeResponse(w, req, faultChanged)
		return
	}

	counts, status, err := r.ingestRequest(req.Header, body, f)
	switch {
	case err != nil:
		r.countRejection()
		http.Error(w, err.Error(), status)
	case f.overridesResponse():
		f.writeResponse(w, req, faultChanged)
	default:
		counts.writeTo(w.Header())
		w.WriteHeader(http.StatusNoContent)
	}
}

func (r *Receiver) countRejection() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ledger.Refused++
}

// writeResponse sends the error response of f, or aborts the connection.
func (f Fault) writeResponse(w http.ResponseWriter, req *http.Request, faultChanged <-chan struct{}) {
	switch {
	case f.Hang:
		select {
		case <-faultChanged:
		case <-req.Context().Done():
		}
		panic(http.ErrAbortHandler)
	case f.Reset:
		resetConnection(w)
	default:
		if f.RetryAfter > 0 {
			w.Header().Set("Retry-After", strconv.Itoa(int(f.RetryAfter.Seconds())))
		}
		http.Error(w, f.Text, f.Status)
	}
}

// resetConnection closes the connection such that the client sees a reset.
func resetConnection(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		tcp.SetLinger(0)
	}
	conn.Close()
}

// writtenCounts holds the values for the response headers of remote write 2.0.
type writtenCounts struct{ samples, histograms, exemplars int }

func (c writtenCounts) writeTo(h http.Header) {
	h.Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(c.samples))
	h.Set("X-Prometheus-Remote-Write-Histograms-Written", strconv.Itoa(c.histograms))
	h.Set("X-Prometheus-Remote-Write-Exemplars-Written", strconv.Itoa(c.exemplars))
}

var errEncoding = errors.New("only snappy is supported")

// ingestRequest decodes and counts a request. On error, no part of the request is counted, and
// status is the HTTP status to respond with.
func (r *Receiver) ingestRequest(h http.Header, body []byte, f Fault) (c writtenCounts, status int, err error) {
	if enc := h.Get("Content-Encoding"); enc != "snappy" {
		return c, http.StatusUnsupportedMediaType, fmt.Errorf("encoding %q: %w", enc, errEncoding)
	}
	msg, err := s2.Decode(nil, body)
	if err != nil {
		return c, http.StatusBadRequest, fmt.Errorf("decompress the request: %w", err)
	}

	decode := decodeV1
	if strings.Contains(h.Get("Content-Type"), "io.prometheus.write.v2.Request") {
		decode = decodeV2
	}

	// The first pass only validates, so that a request is counted completely or not at all.
	check := func(s *series) error { return f.checkSeries(s) }
	if _, err := decode(msg, check); err != nil {
		return c, http.StatusBadRequest, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	now := time.Now()
	metadata, _ := decode(msg, func(s *series) error {
		c.samples += len(s.points) - s.histograms
		c.histograms += s.histograms
		c.exemplars += s.exemplars
		r.ledger.countSeries(s, now)
		return nil
	})

	r.ledger.Requests++
	r.ledger.WireBytes += int64(len(body))
	r.ledger.Bytes += int64(len(msg))
	r.ledger.Metadata += int64(metadata)
	return c, 0, nil
}

// checkSeries returns an error if s has the label f.RejectLabel.
func (f Fault) checkSeries(s *series) error {
	if f.RejectLabel == "" || s.labelValue(f.RejectLabel) == nil {
		return nil
	}

	var text bytes.Buffer
	for _, l := range s.labels {
		fmt.Fprintf(&text, "%s=%q,", l[0], l[1])
	}

	if f.Text != "" {
		return fmt.Errorf("%s: {%s}", f.Text, text.Bytes())
	}
	return fmt.Errorf("rejected a series with the label %s: {%s}", f.RejectLabel, text.Bytes())
}
