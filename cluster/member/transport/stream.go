package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// A stream is a net.Conn over the two bodies of one HTTP/2 request. It is safe for concurrent use.
//
//	open ──Close, a deadline, the gate, Shutdown──► ended
//
// Unlike a TCP connection, a stream ends when a deadline passes: current and future reads and
// writes fail with os.ErrDeadlineExceeded. Data that was written before Close is still delivered.
type stream struct {
	t             *Transport
	in            *frameReader
	out           func(frame []byte) error // writes and flushes
	local, remote net.Addr

	reading, writing sync.Mutex // held during a Read or Write

	mu              sync.Mutex
	err             error // why it ended; nil while it is open
	done            chan struct{}
	readBy, writeBy *time.Timer
}

// newStream returns an open stream over the frames of in and out.
func (t *Transport) newStream(in io.Reader, out func([]byte) error, remote net.Addr) *stream {
	t.metrics.streams.Inc()
	return &stream{
		t:      t,
		in:     newFrameReader(in, t.cfg.MaxFrame),
		out:    out,
		local:  net.TCPAddrFromAddrPort(t.cfg.Advertise),
		remote: remote,
		done:   make(chan struct{}),
	}
}

// closeWithError ends the stream with err, unless it has already ended. The goroutine that owns the
// request waits for done and then releases the bodies.
func (s *stream) closeWithError(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.err != nil {
		return
	}

	s.err = err
	stopTimer(s.readBy)
	stopTimer(s.writeBy)
	s.t.metrics.streams.Dec()
	close(s.done)
}

// checkOpen returns why the stream ended, or nil while it is open.
func (s *stream) checkOpen() error {
	if s.t.isStale() {
		s.closeWithError(errGate)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Read returns payload bytes of the peer's frames. The error is io.EOF once
// the peer has closed, net.ErrClosed after Close, os.ErrDeadlineExceeded after
// a deadline.
func (s *stream) Read(p []byte) (int, error) {
	if err := s.checkOpen(); err != nil {
		return 0, err // do not wait for the lock during a graceful close
	}

	s.reading.Lock()
	defer s.reading.Unlock()
	if err := s.checkOpen(); err != nil {
		return 0, err
	}

	before := s.in.frames
	n, err := s.in.Read(p)
	if ended := s.checkOpen(); ended != nil {
		n, err = 0, ended
	}

	m := s.t.metrics
	m.streamRxPackets.Add(float64(s.in.frames - before))
	m.streamRxBytes.Add(float64(n))
	if err != nil && err != io.EOF && !errors.Is(err, net.ErrClosed) {
		m.streamRxFailed.Inc()
	}
	return n, err
}

// Write sends p as one frame, or as several if it exceeds MaxFrame. It fails like Read, or with an
// error of the connection.
func (s *stream) Write(p []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()

	for n := 0; n < len(p); {
		piece := p[n:min(len(p), n+s.t.cfg.MaxFrame)]
		err := s.checkOpen()
		if err == nil {
			err = s.out(appendFrame(nil, piece))
		}
		if err != nil {
			s.t.metrics.streamTxFailed.Inc()
			if ended := s.checkOpen(); ended != nil {
				err = ended
			}
			return n, err
		}

		s.t.metrics.streamTxPackets.Inc()
		s.t.metrics.streamTxBytes.Add(float64(len(piece)))
		n += len(piece)
	}
	return len(p), nil
}

// Close ends the stream. It does not wait, and always returns nil.
func (s *stream) Close() error {
	s.closeWithError(net.ErrClosed)
	return nil
}

// LocalAddr returns the address that this node advertises.
func (s *stream) LocalAddr() net.Addr { return s.local }

// RemoteAddr returns the peer's address as far as it is known.
func (s *stream) RemoteAddr() net.Addr { return s.remote }

// SetDeadline sets both deadlines.
func (s *stream) SetDeadline(at time.Time) error {
	if err := s.SetReadDeadline(at); err != nil {
		return err
	}
	return s.SetWriteDeadline(at)
}

// SetReadDeadline sets a time at which the stream ends. The zero time clears it.
func (s *stream) SetReadDeadline(at time.Time) error { return s.setDeadline(&s.readBy, at) }

// SetWriteDeadline sets a time at which the stream ends. The zero time clears it.
func (s *stream) SetWriteDeadline(at time.Time) error { return s.setDeadline(&s.writeBy, at) }

// setDeadline replaces one of the two timers.
func (s *stream) setDeadline(timer **time.Timer, at time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.err != nil {
		return s.err
	}

	stopTimer(*timer)
	*timer = nil
	if !at.IsZero() {
		*timer = time.AfterFunc(time.Until(at), func() { s.closeWithError(os.ErrDeadlineExceeded) })
	}
	return nil
}

// stopTimer stops a timer that may be nil.
func stopTimer(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}
