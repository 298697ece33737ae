package connguard

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
)

// NewMongoDB guards a connection to MongoDB. The client must not negotiate compression, and c
// must be above TLS.
func NewMongoDB(c net.Conn) net.Conn { return newConn(c, mongodb{}) }

const (
	maxMongoDBMessageBytes = 48_000_000 // the limit of the server
	maxBSONDepth           = 256        // the server allows 200; the driver recurses without a limit

	mongodbReply   = 1
	mongodbMessage = 2013
)

type mongodb struct{}

func (mongodb) observeRequest([]byte) bool { return true }

// readFrame reads a message. Numbers are little-endian, and a length includes itself.
//
//	length(4) ID(4) response to(4) 1(4)    flags(4) cursor(8) start(4) count(4) document…
//	length(4) ID(4) response to(4) 2013(4) flags(4) 0(1) document [checksum(4), with flag 1]
func (mongodb) readFrame(r *bufio.Reader) ([]byte, error) {
	header, err := r.Peek(4)
	if err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(header)
	if n < 21 || n > maxMongoDBMessageBytes {
		return nil, newReadError(fmt.Errorf("invalid MongoDB message length %d", n))
	}
	frame, err := readBytes(r, int(n))
	if err != nil {
		return nil, err
	}
	if err := checkMongoDBMessage(frame); err != nil {
		return nil, newReadError(err)
	}
	return frame, nil
}

func checkMongoDBMessage(frame []byte) (err error) {
	switch opcode := binary.LittleEndian.Uint32(frame[12:]); {
	case opcode == mongodbReply && len(frame) >= 36:
		for rest := frame[36:]; len(rest) > 0 && err == nil; {
			rest, err = skipBSONDocument(rest, 1, nil)
		}
		return err
	case opcode == mongodbMessage && frame[20] == 0:
		rest, err := skipBSONDocument(frame[21:], 1, nil)
		if checksumBytes := 4 * int(frame[16]&1); err == nil && len(rest) != checksumBytes {
			return errBSON
		}
		return err
	default:
		return fmt.Errorf("unexpected MongoDB message with opcode %d", opcode)
	}
}

var (
	errBSON      = errors.New("malformed BSON document")
	errBSONDepth = fmt.Errorf("BSON document has more than %d levels", maxBSONDepth)
)

// cutBSONValue divides b after a value that starts with its length. The value has uncounted more
// bytes than that length.
func cutBSONValue(b []byte, uncounted int) (content, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, errBSON
	}
	n := int64(binary.LittleEndian.Uint32(b)) + int64(uncounted)
	if n < 5 || n > int64(len(b)) {
		return nil, nil, errBSON
	}
	return b[4:n], b[n:], nil
}

// requiredTypes has the fields, by parent and name, on which the driver panics if they have
// another type. It also reads them during the handshake, in a goroutine of its own.
var requiredTypes = map[[2]string]byte{
	{"", "$clusterTime"}: 0x03, {"", "recoveryToken"}: 0x03, // document
	{"", "operationTime"}: 0x11, {"$clusterTime", "clusterTime"}: 0x11, {"", "atClusterTime"}: 0x11, {"cursor", "atClusterTime"}: 0x11, // timestamp
}

// skipBSONDocument validates the document at the start of b, which is the value of parent.
//
//	length(4) { type(1) name 0(1) value }… 0(1)
func skipBSONDocument(b []byte, depth int, parent []byte) (rest []byte, err error) {
	if depth > maxBSONDepth {
		return nil, errBSONDepth
	}
	elements, rest, err := cutBSONValue(b, 0)
	for err == nil && len(elements) > 1 {
		typ := elements[0]
		name, value, _ := bytes.Cut(elements[1:], []byte{0}) // without a 0, no end of the document follows
		if depth <= 2 {
			if want, ok := requiredTypes[[2]string{string(parent), string(name)}]; ok && typ != want {
				return nil, fmt.Errorf("BSON field %s has the type %#x instead of %#x", name, typ, want)
			}
		}
		elements, err = skipBSONValue(value, typ, depth, name)
	}
	if err == nil && string(elements) != "\x00" {
		err = errBSON
	}
	return rest, err
}

// bsonSizes has the types of fixed size.
var bsonSizes = map[byte]int{0x01: 8, 0x06: 0, 0x07: 12, 0x08: 1, 0x09: 8, 0x0a: 0, 0x10: 4, 0x11: 8, 0x12: 8, 0x13: 16, 0x7f: 0, 0xff: 0}

func skipBSONValue(b []byte, typ byte, depth int, name []byte) (rest []byte, err error) {
	var content []byte
	switch typ {
	case 0x02, 0x0d, 0x0e: // string, code, symbol
		return skipBSONString(b)
	case 0x03, 0x04: // document, array
		return skipBSONDocument(b, depth+1, name)
	case 0x05: // binary: subtype(1) data; the data of subtype 2 starts with its own length
		content, rest, err = cutBSONValue(b, 5)
		if err == nil && content[0] == 2 && (len(content) < 5 || int64(binary.LittleEndian.Uint32(content[1:])) != int64(len(content)-5)) {
			err = errBSON
		}
		return rest, err
	case 0x0b: // regular expression: pattern 0(1) options 0(1)
		if rest, err = skipCString(b); err != nil {
			return nil, err
		}
		return skipCString(rest)
	case 0x0c: // pointer: string ID(12)
		if rest, err = skipBSONString(b); err != nil {
			return nil, err
		}
		return skipBSONValue(rest, 0x07, depth, name)
	case 0x0f: // code with scope: length(4) string document
		if content, rest, err = cutBSONValue(b, 0); err != nil {
			return nil, err
		}
		if content, err = skipBSONString(content); err != nil {
			return nil, err
		}
		if content, err = skipBSONDocument(content, depth+1, name); err == nil && len(content) > 0 {
			err = errBSON
		}
		return rest, err
	}
	if n, ok := bsonSizes[typ]; ok && n <= len(b) {
		return b[n:], nil
	}
	return nil, errBSON
}

func skipBSONString(b []byte) (rest []byte, err error) {
	text, rest, err := cutBSONValue(b, 4)
	if err == nil && text[len(text)-1] != 0 {
		err = errBSON
	}
	return rest, err
}

func skipCString(b []byte) (rest []byte, err error) {
	if _, rest, ok := bytes.Cut(b, []byte{0}); ok {
		return rest, nil
	}
	return nil, errBSON
}
