package zookeeper

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// A session is a ZooKeeper client and the events of its watches. It ends with its first
// established connection, so that no change can be missed between two connections.
type session struct {
	conn    *zk.Conn
	changed chan struct{} // has an element if events may be waiting
	ended   <-chan struct{}
	cancel  context.CancelFunc

	mu          sync.Mutex
	established bool
	events      []zk.Event
	lastError   string // the last message of the client
}

// A DialFunc opens a connection, as net.Dialer.DialContext does.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func openSession(ctx context.Context, servers []string, timeout time.Duration, dialContext DialFunc) (*session, error) {
	ctx, end := context.WithCancel(ctx)
	s := &session{changed: make(chan struct{}, 1), ended: ctx.Done(), cancel: end}
	dial := func(network, address string, dialTimeout time.Duration) (net.Conn, error) {
		dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := dialContext(dialCtx, network, address)
		if err != nil {
			return nil, err
		}
		// Closing the client does not interrupt a handshake.
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		return &validatingConn{Conn: conn, timeout: timeout}, nil
	}
	var err error
	s.conn, _, err = zk.Connect(servers, timeout, zk.WithDialer(dial), zk.WithEventCallback(s.recordEvent), zk.WithLogger(s), zk.WithLogInfo(false))
	if err != nil {
		end()
		return nil, fmt.Errorf("cannot connect to ZooKeeper: %w", err)
	}
	return s, nil
}

// close ends the session. The server removes it after its timeout; it owns no nodes.
func (s *session) close() {
	s.cancel()
	s.conn.Close()
}

// recordEvent runs in the goroutines of the client, and must not block.
func (s *session) recordEvent(event zk.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case event.Type != zk.EventSession:
		s.events = append(s.events, event)
		select {
		case s.changed <- struct{}{}:
		default:
		}
	case event.State == zk.StateHasSession:
		s.established, s.lastError = true, ""
	case event.State == zk.StateDisconnected && s.established:
		s.cancel()
	}
}

func (s *session) takeEvents() []zk.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	events := s.events
	s.events = nil
	return events
}

// Printf implements zk.Logger. The client reports the cause of a failure only there.
func (s *session) Printf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.ended: // later messages are consequences
	default:
		s.lastError = fmt.Sprintf(format, args...)
	}
}

// addCause adds the cause that the client has logged to err.
func (s *session) addCause(err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastError != "" {
		err = fmt.Errorf("%w: %s", err, s.lastError)
	}
	return fmt.Errorf("cannot read from ZooKeeper: %w", err)
}
