package tdsguard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"

	"github.com/microsoft/go-mssqldb/msdsn"
)

// A guardedConn validates responses for the driver. The driver writes one packet at a time. After
// the login, one Read and one Write may run concurrently.
type guardedConn struct {
	net.Conn              // socket, or TLS above it
	socket   net.Conn     // the connection without TLS
	config   msdsn.Config // has the configured encryption

	encryptsOnlyLogin bool

	packet   []byte // the unread part of the current packet
	pending  []byte // valid tokens for the following packets
	started  bool   // the driver has received a packet of the response
	complete bool   // pending ends the response
	err      error  // follows pending
}

func (c *guardedConn) Write(packet []byte) (int, error) {
	var err error
	switch packet[0] {
	case packetPrelogin:
		err = c.negotiateEncryption(bytes.Clone(packet))
	case packetLogin:
		err = c.writeLogin(bytes.Clone(packet))
	default:
		_, err = c.Conn.Write(packet)
	}
	if err != nil {
		_ = c.socket.Close() // the driver leaves it open after a failed login
		// After a failed cancellation the driver would release a buffer that it still reads.
		// The next read from the socket reports the failure instead.
		if packet[0] != packetAttention {
			return 0, err
		}
	}
	return len(packet), nil
}

// writeLogin writes a packet of LOGIN7, whose payload starts with:
//
//	length:4 version:4
func (c *guardedConn) writeLogin(packet []byte) error {
	const numberOffset, versionOffset, version8 = 6, headerBytes + 4, 0x08000000
	if c.config.Encryption == msdsn.EncryptionStrict && packet[numberOffset] == 1 {
		binary.LittleEndian.PutUint32(packet[versionOffset:], version8)
	}
	_, err := c.Conn.Write(packet)
	if c.encryptsOnlyLogin {
		c.Conn = c.socket // the protocol encrypts only the first packet
	}
	return err
}

func (c *guardedConn) Read(p []byte) (int, error) {
	if len(c.packet) == 0 {
		if len(c.pending) == 0 && c.err == nil {
			c.readResponse()
		}
		if len(c.pending) == 0 {
			return 0, c.err
		}
		c.encodeNextPacket()
	}
	n := copy(p, c.packet)
	c.packet = c.packet[n:]
	return n, nil
}

// readResponse sets pending, err or both.
func (c *guardedConn) readResponse() {
	message, readErr := readMessage(c.Conn)
	tokens, tokenErr := validateTokens(message)
	c.pending, c.started, c.complete, c.err = tokens, false, tokenErr == nil, readErr
	if tokenErr != nil && (readErr == nil || !errors.Is(tokenErr, errTruncated)) {
		c.err = tokenErr
	}
	if c.err != nil {
		_ = c.socket.Close() // the next request fails, and database/sql retries it on a new connection
	}
}

// encodeNextPacket moves bytes from pending to a packet that fits every negotiated size.
//
// The driver abandons a response at a value that it cannot decode, and would read the next packet
// as a new response, from the middle of a token. It checks the type of only the first packet of a
// response, so an invalid type in the other packets makes it reject them in just that case.
func (c *guardedConn) encodeNextPacket() {
	n := min(len(c.pending), minPacketBytes-headerBytes)
	h := header{last: c.complete && n == len(c.pending)}
	if !c.started {
		h.packetType, c.started = packetReply, true
	}
	c.packet = appendPacket(make([]byte, 0, headerBytes+n), h, c.pending[:n])
	if c.pending = c.pending[n:]; len(c.pending) == 0 {
		c.pending = nil // an idle connection must not keep a large response
	}
}
