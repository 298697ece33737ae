package gelf

import (
	"bytes"
	"time"
)

// A long message comes as several datagrams, in any order:
//
//	| 0x1e 0x0f | id [8]byte | number uint8 | count uint8 | part of the message |
const (
	chunkHeader = 12
	maxChunks   = 128
)

// Limits on incomplete messages.
const (
	chunkTimeout = 5 * time.Second // as in Graylog's server
	maxHeldBytes = 16 << 20

	partialBytes, sliceBytes = 128, 24 // overhead of a message, and of each of its chunks
)

// A chunkAssembler reassembles chunked messages.
type chunkAssembler struct {
	partial map[[8]byte]*partialMessage
	held    int // bytes
	swept   time.Time
}

type partialMessage struct {
	since   time.Time
	parts   [][]byte
	missing int
	bytes   int
}

// isChunk reports whether a datagram is a part of a message.
func isChunk(b []byte) bool { return len(b) >= 2 && b[0] == 0x1e && b[1] == 0x0f }

// addChunk adds a chunk and returns the message if it is now complete. lost counts the messages
// that were dropped because they were invalid, expired or over the memory limit.
func (c *chunkAssembler) addChunk(b []byte, now time.Time) (whole []byte, lost int) {
	lost = c.dropExpired(now)
	if len(b) < chunkHeader || b[10] >= b[11] || b[11] > maxChunks {
		return nil, lost + 1
	}

	id := [8]byte(b[2:10])
	number := int(b[10])
	count := int(b[11])
	p := c.partial[id]
	if p == nil {
		if c.partial == nil {
			c.partial = map[[8]byte]*partialMessage{}
		}
		p = &partialMessage{
			since:   now,
			parts:   make([][]byte, count),
			missing: count,
			bytes:   partialBytes + sliceBytes*count,
		}
		c.partial[id] = p
		c.held += p.bytes
	}
	if count != len(p.parts) || p.parts[number] != nil {
		return nil, lost // a chunk of another message, or a duplicate
	}

	part := append([]byte{}, b[chunkHeader:]...)
	p.parts[number] = part
	p.missing--
	p.bytes += len(part)
	c.held += len(part)

	switch {
	case p.missing == 0:
		c.deleteMessage(id)
		return bytes.Join(p.parts, nil), lost
	case c.held > maxHeldBytes:
		lost += len(c.partial)
		*c = chunkAssembler{}
	}
	return nil, lost
}

// dropExpired drops the messages that have timed out, and returns their number.
func (c *chunkAssembler) dropExpired(now time.Time) (lost int) {
	if now.Sub(c.swept) < time.Second {
		return 0
	}
	c.swept = now

	for id, p := range c.partial {
		if now.Sub(p.since) > chunkTimeout {
			c.deleteMessage(id)
			lost++
		}
	}
	return lost
}

func (c *chunkAssembler) deleteMessage(id [8]byte) {
	c.held -= c.partial[id].bytes
	delete(c.partial, id)
}
