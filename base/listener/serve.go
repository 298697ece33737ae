package listener

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
)

const (
	maxHeaderBytes = 64 << 10
	discardTimeout = 2 * time.Second
	headerTimeout  = time.Minute // unless the server has a timeout of its own
)

// ServeConnections calls serve in a goroutine for each connection, and closes it afterwards. When
// ctx is done and the socket has a successor, the connections return ErrReplaced: see Config.PassesOn.
// Otherwise each is read until its sender pauses. Both take at most grace. The function closes l, and
// returns when all calls have.
func ServeConnections(ctx context.Context, l *Listener, grace time.Duration, serve func(net.Conn)) {
	expired, cancel := WithGrace(ctx, max(grace, 2*drainTimeout))
	defer cancel()

	s := &streamServer{listener: l, expired: expired, serve: serve, hasSuccessor: sync.OnceValue(l.ref.hasSuccessor)}
	connections := supervise.NewGroup(ctx)
	defer connections.Wait()

	defer l.Close()
	defer s.hasSuccessor() // its result is valid only while l is open
	defer context.AfterFunc(expired, func() { l.Close() })()
	defer context.AfterFunc(ctx, func() {
		// The connections that wait in the kernel may have sent data, which closing would discard.
		_ = l.socket.(interface{ SetDeadline(time.Time) error }).SetDeadline(l.ref.drainDeadline())
	})()

	connections.Go(func() {
		for ctx.Err() == nil && l.open.Err() == nil {
			left, more := l.ref.takeStreams()
			for _, c := range left {
				connections.Go(func() { s.serveStream(ctx, c) })
			}

			select {
			case <-more:
			case <-l.open.Done():
			case <-ctx.Done():
			}
		}
	})

	for {
		raw, err := l.accept()
		if err != nil {
			return
		}
		connections.Go(func() { s.serveStream(ctx, &stream{Conn: l.addTLS(raw), raw: raw, security: l.cfg.Security}) })
	}
}

// A streamServer is a call of ServeConnections.
type streamServer struct {
	listener     *Listener
	expired      context.Context // done at the end of the grace period
	serve        func(net.Conn)
	hasSuccessor func() bool // for calls after the server has been stopped
}

// serveStream serves a connection, and then closes it or leaves it to the next server.
func (s *streamServer) serveStream(ctx context.Context, c *stream) {
	l := s.listener
	expired := s.expired
	if !l.isAdmitted(c) { // the sender has to connect again, with the new settings
		var cancel context.CancelFunc
		expired, cancel = context.WithTimeout(expired, discardTimeout)
		defer cancel()
		c.drain(l.cfg.OneWay)
	}

	stopped := make(chan struct{})
	cancelStop := context.AfterFunc(ctx, func() {
		defer close(stopped)
		if l.cfg.PassesOn && l.isAdmitted(c) && s.hasSuccessor() {
			c.interrupt()
		} else {
			c.drain(l.cfg.OneWay)
		}
	})
	cancelClose := context.AfterFunc(expired, func() { c.raw.Close() })

	callWithRecover(ctx, func() { s.serve(c) })

	if !cancelStop() {
		<-stopped
	}
	isOpen := cancelClose()
	if !isOpen || !c.isPassedOn || !l.ref.leaveStream(c) {
		c.Close()
		countClosed(ctx, c.Conn)
	}
}

// drainDeadline returns the time until which a server that stops now reads its socket.
func (r *socketRef) drainDeadline() time.Time {
	if r.hasSuccessor() {
		return time.Now()
	}
	return time.Now().Add(drainTimeout)
}

// callWithRecover calls f, whose panic is reported and affects no other sender.
func callWithRecover(ctx context.Context, f func()) {
	s := supervise.FromContext(ctx)
	if s == nil {
		f()
		return
	}
	_ = s.Call(func() error {
		f()
		return nil
	})
}

// ServeHTTP serves l until ctx is done, and then waits up to grace for the requests in progress.
// It changes server, and closes l.
func ServeHTTP(ctx context.Context, l *Listener, grace time.Duration, server *http.Server) error {
	handler := supervise.FromContext(ctx).Handle(server.Handler)
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := r.Body // the handler may replace it
		err := l.AdmitRequest(func() error {
			handler.ServeHTTP(w, r)
			return nil
		})
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
		discardBody(w, r, body)
	})
	server.Handler = countRequests(accounting.FromContext(ctx), server.Handler)

	server.MaxHeaderBytes = maxHeaderBytes
	server.ConnState = countHandshakes(ctx, trackHeaders(server.ConnState))
	if server.ReadHeaderTimeout == 0 && server.ReadTimeout == 0 {
		server.ReadHeaderTimeout = headerTimeout
	}

	defer server.Close()
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	if err := server.Serve(l); !errors.Is(err, net.ErrClosed) {
		return err
	}

	expired, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	// Shutdown would drop a request that it reads from a new connection.
	backoff.Sleep(expired, time.Until(l.accepted.Load().Add(drainTimeout)))
	_ = server.Shutdown(expired)
	return nil
}

// discardBody reads the rest of a rejected request. Many clients read the response only after they
// have sent everything, and would see a broken connection instead.
func discardBody(w http.ResponseWriter, r *http.Request, body io.Reader) {
	if r.ProtoMajor != 1 || r.Header.Get("Expect") != "" {
		return
	}

	if err := http.NewResponseController(w).SetReadDeadline(time.Now().Add(discardTimeout)); err == nil {
		_, _ = io.Copy(io.Discard, body)
	}
}

// WithGrace returns a context that is done some time after ctx.
func WithGrace(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	expired, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		backoff.Sleep(expired, grace)
		cancel()
	})
	return expired, func() {
		stop()
		cancel()
	}
}
