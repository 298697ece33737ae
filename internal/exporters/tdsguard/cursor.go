package tdsguard

import (
	"errors"
	"fmt"
)

var errTruncated = errors.New("a token is longer than its response")

// A cursor reads little-endian fields. After the first error it has no bytes, and numbers are 0.
type cursor struct {
	rest []byte
	err  error
}

func (c *cursor) fail(err error) {
	if c.err == nil {
		c.rest, c.err = nil, err
	}
}

func (c *cursor) failf(format string, args ...any) { c.fail(fmt.Errorf(format, args...)) }

func (c *cursor) readBytes(n uint64) []byte {
	if n > uint64(len(c.rest)) {
		c.fail(errTruncated)
		return nil
	}
	b := c.rest[:n]
	c.rest = c.rest[n:]
	return b
}

func (c *cursor) skip(n uint64) { c.readBytes(n) }

// readUint reads a number of width bytes.
func (c *cursor) readUint(width uint64) (n uint64) {
	for i, b := range c.readBytes(width) {
		n |= uint64(b) << (8 * i)
	}
	return n
}

// skipBinary skips a length of width bytes, and that many bytes.
func (c *cursor) skipBinary(width uint64) { c.skip(c.readUint(width)) }

// skipText skips a length of width bytes, and that many code units of UTF-16.
func (c *cursor) skipText(width uint64) { c.skip(2 * c.readUint(width)) }
