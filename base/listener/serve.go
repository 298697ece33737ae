package listener

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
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
// ctx is done, each connection is read until its sender pauses, for at most grace. The function
// closes l, and returns when all calls have.
func ServeConnections(ctx context.Context, l *Listener, grace time.Duration, serve func(net.Conn)) {
	expired, cancel := WithGrace(ctx, max(grace, 2*drainTimeout))
	defer cancel()

	connections := supervise.NewGroup(ctx)
	defer connections.Wait()

	defer l.Close()
	defer context.AfterFunc(expired, func() { l.Close() })()
	defer context.AfterFunc(ctx, func() {
		// The connections that wait in the kernel may have sent data, which closing would discard.
		_ = l.socket.(interface{ SetDeadline(time.Time) error }).SetDeadline(l.ref.drainDeadline())
	})()

	for {
		raw, err := l.accept()
		if err != nil {
			return
		}

		connections.Go(func() {
			c := l.addTLS(raw)
			defer countClosed(ctx, c)
			defer c.Close()

			defer context.AfterFunc(ctx, func() {
				raw.drain()
				if l.cfg.OneWay { // the sender notices it, and its last lines are still read
					_ = raw.CloseWrite()
				}
			})()
			defer context.AfterFunc(expired, func() { raw.Close() })()

			callWithRecover(ctx, func() { serve(c) })
		})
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
