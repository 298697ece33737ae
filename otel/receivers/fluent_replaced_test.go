package receivers

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/listener"
)

// A replacedConn returns listener.ErrReplaced, and then data.
type replacedConn struct {
	net.Conn
	reads int
}

func (c *replacedConn) SetReadDeadline(time.Time) error { return nil }

func (c *replacedConn) Read(p []byte) (int, error) {
	c.reads++
	if c.reads == 1 {
		return 0, listener.ErrReplaced
	}
	return copy(p, "rest"), nil
}

func TestReloadInterruptsNoFluentMessage(t *testing.T) {
	for _, isInMessage := range []bool{false, true} {
		s := &messageSource{conn: &replacedConn{}, isInMessage: isInMessage}
		_, err := s.Read(make([]byte, 10))
		if errors.Is(err, listener.ErrReplaced) == isInMessage || !s.isReplaced {
			t.Errorf("within a message: %t; the error is %v", isInMessage, err)
		}
	}
}
