package pprofdelta

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

var errNotProfile = errors.New("not a profile in pprof format")

// Check reads a decompressed profile from r to its end, and returns the number of samples and
// bytes. It inspects only the top-level fields and retains no data.
func Check(r *bufio.Reader) (samples, bytes int, err error) {
	head, err := r.Peek(headBytes)
	if len(head) == 0 && err != nil && !errors.Is(err, io.EOF) {
		return 0, 0, err
	}
	if err := rejectText(head); err != nil {
		return 0, 0, err
	}

	c := checker{r: r}
	for {
		switch err := c.readField(); {
		case errors.Is(err, io.EOF):
			return c.samples, c.bytes, c.checkRequiredFields()
		case errors.Is(err, io.ErrUnexpectedEOF):
			return c.samples, c.bytes, errTruncated
		case err != nil:
			return c.samples, c.bytes, err
		}
	}
}

// headBytes is the length of the prefix that is used to detect text.
const headBytes = 48

// rejectText returns an error if head is empty or readable text, such as an error page or a profile
// requested with debug=1. The error quotes the text.
func rejectText(head []byte) error {
	if len(head) == 0 {
		return errors.New("profile is empty")
	}

	for rest := head; len(rest) > 0; {
		c, n := utf8.DecodeRune(rest)
		cut := c == utf8.RuneError && len(rest) < utf8.UTFMax && len(head) == headBytes
		isPrintable := unicode.IsPrint(c) || unicode.IsSpace(c)
		isText := c != utf8.RuneError && isPrintable
		if !cut && !isText {
			return nil
		}
		rest = rest[n:]
	}
	return fmt.Errorf("not a profile: it is text that begins with %q", head)
}

// A checker holds the state of one call to Check.
type checker struct {
	r                       *bufio.Reader
	bytes                   int
	types, samples, strings int
}

// readField reads one field. It returns io.EOF only at a field boundary.
func (c *checker) readField() error {
	tag, err := c.readVarint()
	if err != nil {
		return err
	}
	number, typ := protowire.DecodeTag(tag)
	if number < 1 {
		return errNotProfile
	}

	skip := uint64(0)
	switch typ {
	case protowire.VarintType:
		_, err = c.readVarint()
	case protowire.BytesType:
		c.countField(number)
		skip, err = c.readVarint()
	case protowire.Fixed32Type:
		skip = 4
	case protowire.Fixed64Type:
		skip = 8
	default:
		return errNotProfile
	}
	if err == nil {
		err = c.skipBytes(skip)
	}

	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return err
}

func (c *checker) countField(number protowire.Number) {
	switch number {
	case fieldSampleType:
		c.types++
	case fieldSample:
		c.samples++
	case fieldString:
		c.strings++
	}
}

func (c *checker) readVarint() (uint64, error) {
	v, err := binary.ReadUvarint(c.r)
	if err == nil {
		c.bytes += protowire.SizeVarint(v)
	}
	return v, err
}

func (c *checker) skipBytes(n uint64) error {
	for n > 0 {
		skipped, err := c.r.Discard(int(min(n, 1<<30)))
		c.bytes += skipped
		n -= uint64(skipped)
		if err != nil {
			return err
		}
	}
	return nil
}

// checkRequiredFields returns an error if the sample types or the string table are missing.
func (c *checker) checkRequiredFields() error {
	if c.types == 0 || c.strings == 0 {
		return errNotProfile
	}
	return nil
}
