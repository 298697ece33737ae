package transport

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/base/http1"
)

// The silence after which a connection is pinged, and the time after which an unused one is closed.
// A node of a large cluster holds packet connections to many peers, so they are pinged rarely. A
// probe whose packet is lost is repeated over a stream, so a dead connection for streams must be
// noticed within one interval of the probes.
const (
	packetPing = 12 * time.Second
	packetIdle = 22 * time.Second
	streamPing = 2 * time.Second
	streamIdle = 3 * time.Second
)

// newClient returns an HTTP/2-only client with its own connections. It closes a connection if a
// ping gets no response within two seconds. Otherwise a connection that a partition has cut would
// linger for minutes.
func (t *Transport) newClient(ping, idle time.Duration) *http.Client {
	var protocols http.Protocols
	protocols.SetHTTP2(t.cfg.TLS != nil)
	protocols.SetUnencryptedHTTP2(t.cfg.TLS == nil)

	tr := &http.Transport{
		DialContext:        t.dialTCP,
		Protocols:          &protocols,
		DialTLSContext:     http1.NewHTTP2Dialer(t.dialTCP, t.cfg.TLS, t.cfg.CurrentCAs, dialTimeout),
		IdleConnTimeout:    idle,
		DisableCompression: true,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:  ping,
			PingTimeout:      2 * time.Second,
			WriteByteTimeout: 4 * time.Second,
		},
	}

	return &http.Client{
		Transport:     http1.Reconnecting(tr, t.cfg.TLSGeneration),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// dialTCP opens a connection that ends with the epoch it was opened in.
func (t *Transport) dialTCP(ctx context.Context, network, addr string) (net.Conn, error) {
	ep := t.enterEpoch()
	if ep == nil {
		return nil, errGate
	}
	defer ep.work.Done()

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer context.AfterFunc(ep.ctx, cancel)()

	conn, err := t.cfg.Dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}

	stop := context.AfterFunc(ep.ctx, func() { conn.Close() })
	return &epochConn{conn, stop}, nil
}

// An epochConn is a connection that the end of an epoch closes.
type epochConn struct {
	net.Conn
	unregister func() bool // detaches it from the epoch
}

// Close closes the connection.
func (c *epochConn) Close() error {
	c.unregister()
	return c.Conn.Close()
}

// newRequest returns a POST of body to a route of the peer at addr.
func (t *Transport) newRequest(ctx context.Context, addr, route string, body io.ReadCloser) *http.Request {
	scheme := "http"
	if t.cfg.TLS != nil {
		scheme = "https"
	}

	r := &http.Request{
		Method:        http.MethodPost,
		URL:           &url.URL{Scheme: scheme, Host: addr, Path: BasePath + route},
		Header:        http.Header{"Content-Type": {ContentType}},
		Body:          body,
		ContentLength: -1,
	}
	return r.WithContext(ctx)
}

// sendPackets sends packets to the peer at addr in one request. Packets that have waited longer
// than sendTimeout are dropped and count as failed.
func (t *Transport) sendPackets(ctx context.Context, addr string, batch []packet) {
	fresh := batch
	now := time.Now()
	for len(fresh) > 0 && now.Sub(fresh[0].at) > sendTimeout {
		fresh = fresh[1:]
	}
	t.metrics.txFailed.Add(float64(len(batch) - len(fresh)))
	if len(fresh) == 0 {
		return
	}

	if err := t.postFrames(ctx, addr, fresh); err != nil {
		t.metrics.txFailed.Add(float64(len(fresh)))
		t.cfg.Log.Debug("packets not sent", "peer", addr, "packets", len(fresh), "err", err)
		return
	}
	t.metrics.countSent(fresh)
}

// postFrames sends the frames of a batch, and returns nil once the peer has accepted them.
func (t *Transport) postFrames(ctx context.Context, addr string, batch []packet) error {
	if t.isStale() {
		return errGate
	}

	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()

	pieces := make([][]byte, len(batch))
	for i, p := range batch {
		pieces[i] = p.buf
	}
	frames := bytes.Join(pieces, nil)

	body := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(frames)), nil }
	first, _ := body()
	r := t.newRequest(ctx, addr, "message", first)
	r.ContentLength = int64(len(frames))
	r.GetBody = body

	resp, err := t.packetClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return checkResponse(resp)
}

// checkResponse returns an error unless the peer has accepted the request.
func checkResponse(resp *http.Response) error {
	switch {
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("peer answered %s", resp.Status)
	case resp.ProtoMajor != 2:
		return fmt.Errorf("peer answered over %s, want HTTP/2", resp.Proto)
	}
	return nil
}

// DialTimeout is DialAddressTimeout for a peer without a name.
func (t *Transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout opens a stream to a. The timeout bounds the stream's whole lifetime, not only
// the dial. It fails if the peer is unreachable or rejects the stream.
func (t *Transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ep := t.enterEpoch()
	if ep == nil {
		return nil, fmt.Errorf("open stream to %s: %w", a.Addr, errGate)
	}
	defer ep.work.Done()

	ctx, cancel := context.WithTimeout(ep.ctx, timeout)
	body, w := io.Pipe()
	r := t.newRequest(ctx, a.Addr, "stream", body)
	r.GetBody = func() (io.ReadCloser, error) { // for a retry on another connection; no data is written yet
		body, w = io.Pipe()
		return body, nil
	}

	resp, err := t.streamClient.Do(r)
	if err == nil {
		err = checkResponse(resp)
		if err != nil {
			resp.Body.Close()
		}
	}
	if err != nil {
		w.Close()
		cancel()
		return nil, fmt.Errorf("open stream to %s: %w", a.Addr, err)
	}

	out := func(frame []byte) error {
		_, err := w.Write(frame)
		return err
	}
	s := t.newStream(resp.Body, out, addrOf(a.Addr))
	outbound := &outboundStream{stream: s, body: resp.Body, w: w, cancel: cancel}
	ep.work.Go(func() { outbound.releaseWhenDone(ctx) })
	return s, nil
}

// An outboundStream is a stream that this node has opened, with the resources of its request.
type outboundStream struct {
	*stream
	body   io.ReadCloser  // of the response
	w      *io.PipeWriter // into the body of the request
	cancel context.CancelFunc
}

// releaseWhenDone waits until the stream ends or ctx is done, and releases the request. A stream
// that was closed while idle ends gracefully: the peer gets all written data, and its response is
// drained until ctx is done. Any other stream is aborted.
func (s *outboundStream) releaseWhenDone(ctx context.Context) {
	defer s.body.Close()
	defer s.cancel()

	select {
	case <-s.done:
	case <-ctx.Done():
		if ctx.Err() == context.DeadlineExceeded {
			s.closeWithError(os.ErrDeadlineExceeded)
		}
		s.closeWithError(errGate)
	}

	if s.checkOpen() == net.ErrClosed && s.writing.TryLock() {
		defer s.writing.Unlock()
		s.w.Close()

		if s.reading.TryLock() {
			defer s.reading.Unlock()
			_, _ = io.Copy(io.Discard, s.body)
		}
	}
	s.w.CloseWithError(net.ErrClosed)
}

// addrOf returns a peer's address as a net.Addr, which has no IP if addr is a
// name or malformed.
func addrOf(addr string) net.Addr {
	ap, _ := netip.ParseAddrPort(addr)
	return net.TCPAddrFromAddrPort(ap)
}
