package tdsguard

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
)

// A message is a sequence of packets. The size is big-endian and includes the header. The driver
// treats every status other than 0 as the end of the message.
//
//	type:1 status:1 size:2 process:2 number:1 window:1 payload
const (
	headerBytes = 8

	packetReply     = 4
	packetAttention = 6
	packetLogin     = 16
	packetPrelogin  = 18

	minPacketBytes     = 512
	defaultPacketBytes = 4096
	maxPacketBytes     = 32 << 10 // the size of the driver's buffers
	maxMessageBytes    = 64 << 20
)

// A header has the fields of a packet header that do not follow from the payload.
type header struct {
	packetType, number byte
	last               bool
}

func appendPacket(b []byte, h header, payload []byte) []byte {
	status := byte(0)
	if h.last {
		status = 1
	}
	b = binary.BigEndian.AppendUint16(append(b, h.packetType, status), uint16(headerBytes+len(payload)))
	return append(append(b, 0, 0, h.number, 0), payload...)
}

// readPacket appends the payload of one packet to message, which is unchanged after an error.
func readPacket(r io.Reader, message []byte, first bool) (_ []byte, last bool, err error) {
	var h [headerBytes]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return message, false, err
	}
	n := int(binary.BigEndian.Uint16(h[2:])) - headerBytes
	switch {
	case first && h[0] != packetReply && h[0] != packetPrelogin:
		return message, false, fmt.Errorf("unexpected packet type %d", h[0])
	case n < 0:
		return message, false, fmt.Errorf("invalid packet size %d", n+headerBytes)
	case len(message)+n > maxMessageBytes:
		return message, false, fmt.Errorf("response is larger than %d MiB", maxMessageBytes>>20)
	}
	if err := memory.CheckMessage(len(message) + n); err != nil {
		return message, false, err
	}
	longer := slices.Grow(message, n)[:len(message)+n]
	if _, err := io.ReadFull(r, longer[len(message):]); err != nil {
		return message, false, err
	}
	return longer, h[1] != 0, nil
}

// readMessage returns the payload of a message. After an error it returns the part that has arrived.
func readMessage(r io.Reader) ([]byte, error) {
	message, last, err := readPacket(r, nil, true)
	for err == nil && !last {
		message, last, err = readPacket(r, message, false)
	}
	return message, err
}
