package connguard

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
)

// NewPostgres guards a new connection of lib/pq, which must not add TLS.
func NewPostgres(c net.Conn) net.Conn { return newConn(c, postgres{}) }

const (
	maxPostgresMessageBytes = 1 << 30 // the limit of the server
	maxPostgresErrorBytes   = 30000   // lib/pq reads an error with a larger length as plain text
)

type postgres struct{}

// readFrame reads a message. Its length includes the length field.
//
//	| type: 1 | length: 4 | body |
func (postgres) readFrame(r *bufio.Reader) ([]byte, error) {
	header, err := r.Peek(5)
	if err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(header[1:])
	if header[0] == 'E' && (length < 8 || length-4 > maxPostgresErrorBytes) {
		text, _ := r.ReadSlice(0) // such as "Ecould not fork new process"
		return bytes.Clone(text), io.EOF
	}
	if length < 4 || length > maxPostgresMessageBytes {
		return nil, newReadError(fmt.Errorf("a response that begins with %q is not from PostgreSQL", header))
	}
	return readBytes(r, 1+int(length))
}
