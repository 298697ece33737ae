package connguard

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"math"
	"net"
	"sync/atomic"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
)

// NewMySQL guards a new connection of go-sql-driver/mysql, which must not use compression. If the
// driver adds TLS, the guard ends there.
func NewMySQL(c net.Conn) net.Conn { return newConn(c, new(mysql)) }

// NewMySQLAfterLogin is like NewMySQL for a connection whose next request is a command.
func NewMySQLAfterLogin(c net.Conn) net.Conn { return newConn(c, &mysql{started: true}) }

const (
	maxMySQLPayloadBytes = 1<<24 - 1 // a payload of this size continues in the next packet

	mysqlCapabilityTLS = 0x800
)

type mysql struct {
	started   bool        // the client has sent its capabilities
	loggedIn  atomic.Bool // the client has sent a command
	continued int         // the bytes of a payload that the next packet continues
}

// observeRequest reads the capabilities at the start of the first payload. Commands are the only
// requests with the sequence number 0.
func (m *mysql) observeRequest(request []byte) bool {
	if len(request) > 4 && request[3] == 0 {
		m.loggedIn.Store(true)
	}
	if m.started {
		return true
	}
	m.started = true
	return len(request) >= 6 && binary.LittleEndian.Uint16(request[4:])&mysqlCapabilityTLS == 0
}

// readFrame reads a packet:
//
//	| length of the payload: 3 | sequence number: 1 | payload |
//
// A payload that begins with a large integer is either a row, which then contains that many
// bytes, or the number of columns, by which the driver allocates.
func (m *mysql) readFrame(r *bufio.Reader) ([]byte, error) {
	header, err := r.Peek(4)
	if err != nil {
		return nil, err
	}
	length := int(binary.LittleEndian.Uint32(header) & maxMySQLPayloadBytes)
	if err := memory.CheckMessage(m.continued + length); err != nil {
		return nil, newReadError(err)
	}
	packet, err := readBytes(r, 4+length)
	if err != nil {
		return nil, err
	}
	whole := m.continued == 0 && length < maxMySQLPayloadBytes
	if m.continued += length; length < maxMySQLPayloadBytes {
		m.continued = 0
	}
	if n := decodeLargeInteger(packet[4:]); whole && m.loggedIn.Load() && n > uint64(max(length, math.MaxUint16)) {
		return nil, newReadError(fmt.Errorf("a packet of %d bytes declares %d columns or bytes", length, n))
	}
	return packet, nil
}

// decodeLargeInteger returns the length-encoded integer of three or eight bytes at the start of
// payload, or 0.
func decodeLargeInteger(payload []byte) uint64 {
	switch {
	case len(payload) >= 4 && payload[0] == 0xfd:
		return uint64(binary.LittleEndian.Uint32(payload) >> 8)
	case len(payload) >= 9 && payload[0] == 0xfe:
		return binary.LittleEndian.Uint64(payload[1:])
	}
	return 0
}
