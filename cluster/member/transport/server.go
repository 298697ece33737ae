package transport

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

const (
	// BasePath is the prefix of the routes of Handler.
	BasePath = "/api/v1/ckit/transport/"

	// ContentType is the required content type of requests.
	ContentType = "application/x.ckit"
)

// Handler returns the routes that peers send to, for a server that accepts
// HTTP/2, without TLS if Config.TLS is nil.
func (t *Transport) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+BasePath+"message", func(w http.ResponseWriter, r *http.Request) {
		t.admitRequest(w, r, &t.messageLimiter, t.serveMessage)
	})
	mux.HandleFunc("POST "+BasePath+"stream", func(w http.ResponseWriter, r *http.Request) {
		t.admitRequest(w, r, &t.streamLimiter, t.serveStream)
	})
	return mux
}

// An epochHandler serves a request. Its context is done when the gate closes.
type epochHandler func(context.Context, http.ResponseWriter, *http.Request)

// admitRequest rejects the request, or passes it to next within the current epoch.
func (t *Transport) admitRequest(w http.ResponseWriter, r *http.Request, limiter *requestLimiter, next epochHandler) {
	reject := func(status int, reason string) {
		t.metrics.refused.WithLabelValues(reason).Inc()
		w.WriteHeader(status)
	}

	ep := t.enterEpoch()
	if ep == nil {
		reject(http.StatusServiceUnavailable, refusedClosed)
		return
	}
	defer ep.work.Done()

	switch {
	case r.ProtoMajor != 2:
		reject(http.StatusHTTPVersionNotSupported, refusedMalformed)
		return
	case r.Header.Get("Content-Type") != ContentType:
		reject(http.StatusBadRequest, refusedMalformed)
		return
	}

	from := clientPrefix(r.RemoteAddr)
	switch limiter.acquire(from, time.Now()) {
	case overAddrLimit:
		reject(http.StatusTooManyRequests, refusedBusy)
		return
	case overTotalLimit:
		reject(http.StatusServiceUnavailable, refusedBusy)
		return
	}
	defer limiter.release(from)

	next(ep.ctx, w, r)
}

// serveMessage queues the packets of one request.
func (t *Transport) serveMessage(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	defer limitBodyReads(ctx, w)()

	from := addrOf(r.RemoteAddr)
	peer := clientPrefix(r.RemoteAddr).String()

	frames := newFrameReader(r.Body, t.cfg.MaxFrame)
	var held int64
	frames.reserve = func(n int) bool {
		held += int64(n)
		return t.reading.Add(int64(n)) <= readingBytes
	}

	for {
		payload, err := frames.readPacket()
		t.reading.Add(-held)
		held = 0

		switch {
		case err == io.EOF:
			return // 200
		case ctx.Err() != nil, err == errMemory:
			t.metrics.rxFailed.Inc()
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		case err != nil:
			t.metrics.rxFailed.Inc()
			t.rejectFrames(w, r, err)
			return
		case len(payload) > 0:
			t.enqueuePacket(&t.in, peer, packet{buf: payload, from: from, at: time.Now()})
		}
	}
}

// rejectFrames responds to a truncated or malformed body.
func (t *Transport) rejectFrames(w http.ResponseWriter, r *http.Request, err error) {
	t.metrics.refused.WithLabelValues(refusedMalformed).Inc()
	if errors.Is(err, errFrame) {
		t.cfg.Log.Warn("peer sent malformed packets", "peer", r.RemoteAddr, "err", err)
	}
	w.WriteHeader(http.StatusBadRequest)
}

// serveStream offers a stream to memberlist and blocks until it has ended.
func (t *Transport) serveStream(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	rc := http.NewResponseController(w)
	w.Header().Set("Content-Type", ContentType)
	w.WriteHeader(http.StatusOK)
	if rc.Flush() != nil {
		return // the peer has gone
	}

	out := func(frame []byte) error {
		if _, err := w.Write(frame); err != nil {
			return err
		}
		return rc.Flush()
	}
	s := t.newStream(r.Body, out, addrOf(r.RemoteAddr))
	_ = s.SetDeadline(time.Now().Add(bodyTimeout)) // memberlist sets its own
	defer context.AfterFunc(ctx, func() { s.closeWithError(errGate) })()

	select {
	case t.streams <- s:
	case <-s.done:
	}
	<-s.done
	s.abortIO(rc)
}

// abortIO interrupts the reads and writes in progress and waits for them, because the bodies must
// not be used after the handler returns.
func (s *stream) abortIO(rc *http.ResponseController) {
	_ = rc.SetReadDeadline(time.Unix(1, 0))
	if !s.writing.TryLock() {
		_ = rc.SetWriteDeadline(time.Unix(1, 0))
		s.writing.Lock()
	}
	defer s.writing.Unlock()

	s.reading.Lock()
	defer s.reading.Unlock()
}

// limitBodyReads makes reads of a request's body fail when ctx ends, or when they
// take too long. The caller calls release before it returns.
func limitBodyReads(ctx context.Context, w http.ResponseWriter) (release func()) {
	var mu sync.Mutex
	isReleased := false
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Now().Add(bodyTimeout))

	stop := context.AfterFunc(ctx, func() {
		mu.Lock()
		defer mu.Unlock()
		if !isReleased {
			_ = rc.SetReadDeadline(time.Unix(1, 0))
		}
	})

	return func() {
		stop()
		mu.Lock()
		defer mu.Unlock()
		isReleased = true
	}
}
