package zookeeper

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	maxFrameBytes     = 16 << 20 // ZooKeeper's own default is 1 MiB
	maxHandshakeBytes = 256
	headerBytes       = 16 // request ID, transaction ID and error code
)

// A validatingConn passes only plausible frames to the client. The client allocates by the
// lengths that it reads, and panics in its own goroutines on a short frame or a timeout of 0.
type validatingConn struct {
	net.Conn
	timeout     time.Duration // of the handshake
	established bool
	frame       bytes.Buffer // the unread part of a valid frame
}

func (c *validatingConn) Read(p []byte) (int, error) {
	if c.frame.Len() == 0 {
		if err := c.readFrame(); err != nil {
			c.frame.Reset()
			return 0, err
		}
	}
	return c.frame.Read(p)
}

func (c *validatingConn) readFrame() error {
	limit, isValid := int64(maxFrameBytes), normalizeResponse
	if !c.established {
		limit, isValid = maxHandshakeBytes, isValidHandshake
		// The client would wait seven times as long for a silent server. It resets the deadline.
		_ = c.SetReadDeadline(time.Now().Add(c.timeout))
	}
	c.established = true
	if _, err := io.CopyN(&c.frame, c.Conn, 4); err != nil {
		return err
	}
	if size := int64(binary.BigEndian.Uint32(c.frame.Bytes())); size <= limit {
		if _, err := io.CopyN(&c.frame, c.Conn, size); err != nil {
			return err
		}
		if isValid(c.frame.Bytes()[4:]) {
			return nil
		}
	}
	return fmt.Errorf("invalid or too large response from %s, starting with %.4q; check that this is ZooKeeper's client port", c.RemoteAddr(), c.frame.Bytes())
}

// isValidHandshake checks the protocol version, timeout, session ID and password.
func isValidHandshake(frame []byte) bool {
	if len(frame) < 20 {
		return false
	}
	timeout, expired := readInt32(frame[4:]), binary.BigEndian.Uint64(frame[8:]) == 0
	return (timeout > 0 || expired) && readInt32(frame[16:]) <= len(frame)-20
}

// normalizeResponse reports whether a response is valid. The bodies that this package receives
// begin with the length of the data, the number of children or the type of an event. The value
// -1 means none and is replaced by 0, because the client reads it as four billion children.
func normalizeResponse(frame []byte) bool {
	if len(frame) < headerBytes+4 {
		return len(frame) == headerBytes
	}
	body := frame[headerBytes:]
	if readInt32(body) == -1 {
		clear(body[:4])
	}
	return readInt32(body) >= 0 && readInt32(body) <= len(body)-4
}

func readInt32(b []byte) int { return int(int32(binary.BigEndian.Uint32(b))) }
