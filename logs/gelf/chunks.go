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

// Bounds of messages that are not complete.
const (
	chunkPatience = 5 * time.Second // as Graylog's server has it
	maxHeld       = 16 << 20        // bytes

	partialBytes, sliceBytes = 128, 24 // of the table, for a message and for each of its parts
)

// chunks holds messages that are not complete.
type chunks struct {
	partial map[[8]byte]*partial
	held    int // bytes
	swept   time.Time
}

type partial struct {
	since   time.Time
	parts   [][]byte
	missing int
	bytes   int
}

// isChunk reports whether a datagram is a part of a message.
func isChunk(b []byte) bool { return len(b) >= 2 && b[0] == 0x1e && b[1] == 0x0f }

// add takes a part. It returns the message if that is complete now, and how many were given
// up: because they are wrong, too old, or too much to hold.
func (c *chunks) add(b []byte, now time.Time) (whole []byte, lost int) {
	lost = c.sweep(now)
	if len(b) < chunkHeader || b[10] >= b[11] || b[11] > maxChunks {
		return nil, lost + 1
	}
	id, number, count := [8]byte(b[2:10]), int(b[10]), int(b[11])
	p := c.partial[id]
	if p == nil {
		if c.partial == nil {
			c.partial = map[[8]byte]*partial{}
		}
		p = &partial{since: now, parts: make([][]byte, count), missing: count, bytes: partialBytes + sliceBytes*count}
		c.partial[id], c.held = p, c.held+p.bytes
	}
	if count != len(p.parts) || p.parts[number] != nil {
		return nil, lost // another message's, or a second time
	}
	part := append([]byte{}, b[chunkHeader:]...)
	p.parts[number] = part
	p.missing--
	p.bytes += len(part)
	c.held += len(part)
	switch {
	case p.missing == 0:
		c.drop(id)
		return bytes.Join(p.parts, nil), lost
	case c.held > maxHeld:
		lost += len(c.partial)
		*c = chunks{}
	}
	return nil, lost
}

// sweep gives up what has waited too long, and returns how many messages that are.
func (c *chunks) sweep(now time.Time) (lost int) {
	if now.Sub(c.swept) < time.Second {
		return 0
	}
	c.swept = now
	for id, p := range c.partial {
		if now.Sub(p.since) > chunkPatience {
			c.drop(id)
			lost++
		}
	}
	return lost
}

func (c *chunks) drop(id [8]byte) {
	c.held -= c.partial[id].bytes
	delete(c.partial, id)
}
