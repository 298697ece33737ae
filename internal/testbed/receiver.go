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
)

// ReceiverConfig says how closely a Receiver looks.
type ReceiverConfig struct {
	LateAfter time.Duration // a scrape that arrives later than that after its time is late; 0: 10 s
	Verify    bool          // book the last time of every series: order and number of series
	Record    bool          // keep every sample: see Receiver.Series
}

// A Receiver takes remote write 1.0 and 2.0, compressed with snappy, and counts
// it. Other encodings are answered 415, so that a client that tries zstd first
// falls back.
//
// It may be used by any number of goroutines.
type Receiver struct {
	mu            sync.Mutex
	cfg           ReceiverConfig
	fault         Fault
	faultChanged  chan struct{} // closed when fault is replaced
	faultRequests int64         // requests that came while a fault was set
	ledger        ledger
}

// A Fault is what a Receiver does instead of taking a request. The zero value
// is no fault. Fields combine: first the latency, then the fate.
type Fault struct {
	Latency     time.Duration // before any answer
	Every       int           // strike only every n-th request; 0: every one
	Status      int           // answer this status
	RetryAfter  time.Duration // with the header Retry-After, in whole seconds
	Text        string        // of the answer
	Hang        bool          // give no answer until the fault is lifted or the client leaves
	Reset       bool          // reset the connection
	Taken       bool          // the request is taken all the same: only the answer is lost
	RejectLabel string        // answer 400 to a request with a series that has this label
}

// overridesResponse reports whether f decides the fate of a request by itself.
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
	r.fault, r.faultRequests = f, 0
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

// nextFault returns the fault that applies to the next request, and what is
// closed once it is lifted.
func (r *Receiver) nextFault() (Fault, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.fault
	r.faultRequests++
	if f.Every > 1 && r.faultRequests%int64(f.Every) != 0 {
		f = Fault{Latency: f.Latency}
	}
	return f, r.faultChanged
}

// ServeHTTP takes one request.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return
	}
	f, faultChanged := r.nextFault()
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

// writeResponse gives the answer, or none, that f asks for.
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

// writtenCounts is what a request held, for the headers of remote write 2.0.
type writtenCounts struct{ samples, histograms, exemplars int }

func (c writtenCounts) writeTo(h http.Header) {
	h.Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(c.samples))
	h.Set("X-Prometheus-Remote-Write-Histograms-Written", strconv.Itoa(c.histograms))
	h.Set("X-Prometheus-Remote-Write-Exemplars-Written", strconv.Itoa(c.exemplars))
}

var errEncoding = errors.New("only snappy is taken")

// ingestRequest decodes and books a request. With an error nothing of it is booked, and
// the status says how to answer.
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

// checkSeries returns an error for a series that f does not take.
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
	return fmt.Errorf("refuse a series with the label %s: {%s}", f.RejectLabel, text.Bytes())
}
