package connguard

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"sync/atomic"
	"unicode/utf8"
)

// NewKafka guards a new connection of sarama, including its SASL login. TLS must be below the guard.
// The client must send only the requests in kafkaLayouts, one at a time.
//
// sarama panics on a negative count, and allocates by the lengths and counts of a login in a
// goroutine of its own.
func NewKafka(c net.Conn) net.Conn { return newConn(c, new(kafka)) }

const maxKafkaResponseBytes = 100 << 20 // the limit of sarama

// A kafkaAPI is the key and the version of a request.
type kafkaAPI struct{ key, version uint16 }

var kafkaHandshake = kafkaAPI{17, 0} // SaslHandshake

// kafkaLayouts describes the responses that the exporter requests. A digit is a field of that many
// bytes, s is a string, l is a string that becomes a label, b is a byte string, and brackets
// enclose the elements of an array.
var kafkaLayouts = map[kafkaAPI]string{
	{2, 0}:  "[s[42[8]]]", // ListOffsets
	{2, 1}:  "[s[4288]]",
	{3, 0}:  "[4l4][2l[244[4][4]]]", // Metadata
	{3, 1}:  "[4l4s]4[2l1[244[4][4]]]",
	{3, 5}:  "4[4l4s]s4[2l1[244[4][4][4]]]",
	{3, 6}:  "4[4l4s]s4[2l1[244[4][4][4]]]",
	{3, 7}:  "4[4l4s]s4[2l1[2444[4][4][4]]]",
	{9, 0}:  "[l[48s2]]", // OffsetFetch
	{9, 1}:  "[l[48s2]]",
	{9, 2}:  "[l[48s2]]2",
	{9, 4}:  "4[l[48s2]]2",
	{15, 0}: "[2lsss[sssbb]]", // DescribeGroups
	{16, 0}: "2[ls]",          // ListGroups

	kafkaHandshake: "2[s]",
}

type kafka struct {
	latest atomic.Value // the kafkaAPI of the latest request
}

// observeRequest notes the API of a request. The first bytes of a SASL token take its place.
//
//	| length: 4 | key: 2 | version: 2 | correlation ID: 4 | body |
func (k *kafka) observeRequest(request []byte) bool {
	var header [8]byte
	copy(header[:], request)
	k.latest.Store(kafkaAPI{binary.BigEndian.Uint16(header[4:]), binary.BigEndian.Uint16(header[6:])})
	return true
}

// readFrame reads a response. A SASL token has only a length and a body.
//
//	| length: 4 | correlation ID: 4 | body |
func (k *kafka) readFrame(r *bufio.Reader) ([]byte, error) {
	header, err := r.Peek(4)
	if err == nil {
		err = CheckKafkaLength([4]byte(header))
	}
	if err != nil {
		return nil, err
	}
	frame, err := readBytes(r, 4+int(binary.BigEndian.Uint32(header)))
	if err != nil {
		return nil, err
	}
	api, _ := k.latest.Load().(kafkaAPI)
	if err := validateKafkaResponse(api, frame[4:]); err != nil {
		return nil, newReadError(err)
	}
	return frame, nil
}

// validateKafkaResponse ignores the correlation ID, because sarama does so in a handshake.
func validateKafkaResponse(api kafkaAPI, response []byte) error {
	layout, known := kafkaLayouts[api]
	switch {
	case len(response) == 0 && api != kafkaHandshake: // sarama rejects it where it needs more
		return nil
	case known:
		_, err := skipKafkaFields(response, "4"+layout)
		return err
	case api.key < 1<<8:
		// Of the SASL tokens, only that of PLAIN begins with 0. sarama reads only the length of
		// its response, and would parse a body as the next response.
		return errors.New("the response to SASL PLAIN or to an unknown request is not empty")
	}
	return nil // a token of SCRAM or GSSAPI
}

// CheckKafkaLength returns an error unless a response of Kafka can begin with header.
func CheckKafkaLength(header [4]byte) error {
	if binary.BigEndian.Uint32(header[:]) > maxKafkaResponseBytes {
		return fmt.Errorf("a response that begins with %q is not from Kafka, or needs TLS", header)
	}
	return nil
}

var errKafkaLength = errors.New("a length or count does not fit the response")

// skipKafkaFields validates the fields of layout at the start of b, and returns the rest of b.
// It corrects null arrays in place.
func skipKafkaFields(b []byte, layout string) (rest []byte, err error) {
	for i := 0; i < len(layout); i++ {
		field, size := layout[i], 0
		switch {
		case field >= '1' && field <= '8':
			size = int(field - '0')
		case (field == 's' || field == 'l') && len(b) >= 2:
			size, b = max(0, int(int16(binary.BigEndian.Uint16(b)))), b[2:] // -1 is null
		case field == 'b' && len(b) >= 4:
			size, b = max(0, int(int32(binary.BigEndian.Uint32(b)))), b[4:]
		case field == '[' && len(b) >= 4:
			count, end := binary.BigEndian.Uint32(b), i+findClosingBracket(layout[i:])
			if count == math.MaxUint32 { // a null array becomes an empty one
				count = 0
				clear(b[:4])
			}
			for b = b[4:]; count > 0; count-- { // each element consumes bytes
				if b, err = skipKafkaFields(b, layout[i+1:end]); err != nil {
					return nil, err
				}
			}
			i = end
		default:
			return nil, errKafkaLength
		}
		if size > len(b) {
			return nil, errKafkaLength
		}
		if field == 'l' && !utf8.Valid(b[:size]) {
			return nil, fmt.Errorf("the name %.100q is not UTF-8", b[:size])
		}
		b = b[size:]
	}
	return b, nil
}

// findClosingBracket returns the index of the bracket that closes the first byte of layout.
func findClosingBracket(layout string) int {
	depth := 0
	for i, c := range layout {
		switch c {
		case '[':
			depth++
		case ']':
			if depth--; depth == 0 {
				return i
			}
		}
	}
	panic("BUG: unbalanced layout " + layout)
}
