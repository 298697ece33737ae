package docker

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

// The two streams of a container. A container with a terminal has only stdout.
const (
	stdout = iota
	stderr
	numStreams
)

// bufferBytes is the size of the read buffer, which holds a whole fragment.
const bufferBytes = 32 << 10

// A fragment is a part of a line: the daemon splits lines every 16 KiB.
type fragment struct {
	stream int
	time   int64  // Unix ns
	text   []byte // without the newline; valid until the next fragment is read
	size   int    // bytes in the response, with timestamp and newline but without a frame header
	ends   bool   // the line ends here
	stray  bool   // has no timestamp, so it is not part of the log
}

// A decoder reads fragments from a response.
type decoder interface {
	// next returns the next fragment, or io.EOF.
	next() (fragment, error)

	// breakLine starts a new line n bytes before the end of the last fragment.
	breakLine(n int)
}

// newDecoder returns the decoder for a container with or without a terminal.
func newDecoder(in *bufio.Reader, terminal bool) decoder {
	if terminal {
		return &ttyDecoder{in: in}
	}
	return &frameDecoder{in: in}
}

// A frameDecoder decodes the log of a container without a terminal. A frame is one fragment, or
// several if it exceeds bufferBytes:
//
//	| stream byte | 0 0 0 | length uint32, big-endian | time, space, text |
//
// Stream 1 is stdout, 2 stderr; 3 is an error of the daemon. Text that ends a line has a
// newline at its end.
type frameDecoder struct {
	in      *bufio.Reader
	used    int      // buffered bytes that the last fragment aliases
	left    int      // bytes of the frame after them
	current fragment // the frame's stream and time
}

// errFormat means that a response has an invalid frame header.
var errFormat = errors.New("the daemon's response is not in the format of a log")

func (f *frameDecoder) next() (fragment, error) {
	_, _ = f.in.Discard(f.used) // they are in the buffer
	f.used = 0

	begins := f.left == 0
	for f.left == 0 {
		if err := f.readHeader(); err != nil {
			return fragment{}, err
		}
	}

	text, err := f.in.Peek(min(f.left, bufferBytes))
	if err != nil {
		return fragment{}, toUnexpectedEOF(err)
	}
	f.used = len(text)
	f.left -= len(text)

	if begins {
		f.current.time, text = cutTime(text)
		f.current.stray = f.current.time == 0
	}

	p := f.current
	p.text = text
	p.size = f.used
	if f.left == 0 {
		p.text, p.ends = bytes.CutSuffix(text, []byte("\n"))
	}
	return p, nil
}

// breakLine does nothing, because a frame never holds parts of two lines.
func (*frameDecoder) breakLine(int) {}

// readHeader reads the header of a frame.
func (f *frameDecoder) readHeader() error {
	head, err := f.in.Peek(8)
	switch {
	case err != nil && len(head) == 0:
		return err
	case err != nil:
		return toUnexpectedEOF(err)
	}

	kind := head[0]
	hasZeroPadding := head[1] == 0 && head[2] == 0 && head[3] == 0
	if kind > 3 || !hasZeroPadding {
		return errFormat
	}

	size := binary.BigEndian.Uint32(head[4:])
	_, _ = f.in.Discard(len(head))
	if kind == 3 {
		text, _ := io.ReadAll(io.LimitReader(f.in, int64(min(size, 1024))))
		return fmt.Errorf("daemon cannot read the log: %s", bytes.TrimSpace(text))
	}

	f.left = int(size)
	f.current = fragment{stream: stdout}
	if kind == 2 {
		f.current.stream = stderr
	}
	return nil
}

// toUnexpectedEOF converts io.EOF for a response that ends within a frame.
func toUnexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// fragmentBytes is the length at which the daemon splits a line.
const fragmentBytes = 16 << 10

// maxTimestampLen is an upper bound on a timestamp with its trailing space.
const maxTimestampLen = 40

// A ttyDecoder decodes the log of a container with a terminal, which consists of timestamped lines.
// The timestamp is repeated wherever a line was split:
//
//	time, space, 16 KiB of text, the same time, space, text, newline
type ttyDecoder struct {
	in         *bufio.Reader
	used       int      // buffered bytes that the last fragment aliases
	untilSplit int      // bytes until the next possible split; 0 at the split
	stamp      []byte   // of the line, with the space
	current    fragment // the line's time
	inLine     bool     // the last fragment did not end its line
	afterBreak bool     // the last line was ended by breakLine
}

func (d *ttyDecoder) next() (fragment, error) {
	_, _ = d.in.Discard(d.used) // they are in the buffer
	d.used = 0
	d.current.size = 0

	switch {
	case !d.inLine:
		if err := d.readTimestamp(); err != nil {
			return fragment{}, err
		}
	case d.untilSplit == 0:
		d.skipRepeatedTimestamp()
	}

	if _, err := d.in.Peek(1); err != nil {
		return fragment{}, err // the last line may be unterminated
	}

	text, _ := d.in.Peek(min(d.in.Buffered(), d.untilSplit))
	out := d.current
	if end := bytes.IndexByte(text, '\n'); end >= 0 {
		d.used = end + 1
		out.text = text[:end]
		out.ends = true
	} else {
		d.used = len(text)
		out.text = text
		d.untilSplit -= len(text)
	}

	out.size += d.used
	d.inLine = !out.ends
	d.afterBreak = false
	return out, nil
}

func (d *ttyDecoder) breakLine(n int) {
	d.used = max(d.used-n, 0)
	d.inLine = false
	d.afterBreak = true
}

// discardTimestamp skips the buffered timestamp, and counts it toward the next fragment.
func (d *ttyDecoder) discardTimestamp() { d.current.size, _ = d.in.Discard(len(d.stamp)) }

// readTimestamp reads the timestamp of a line. It does not read ahead, because the next bytes may
// take hours to arrive.
func (d *ttyDecoder) readTimestamp() error {
	for n := 1; ; n++ {
		text, err := d.in.Peek(n)
		if err != nil && n == 1 {
			return err
		}

		isComplete := err != nil || text[n-1] == ' ' || text[n-1] == '\n'
		if !isComplete && n < maxTimestampLen {
			continue
		}

		at, rest := cutTime(text)
		d.untilSplit = fragmentBytes
		if at == 0 && d.afterBreak { // the break was within a line, whose rest keeps its time
			return nil
		}

		d.current = fragment{stream: stdout, time: at, stray: at == 0}
		d.stamp = append(d.stamp[:0], text[:len(text)-len(rest)]...)
		d.discardTimestamp()
		return nil
	}
}

// skipRepeatedTimestamp skips the timestamp that the daemon inserts where it splits a line.
func (d *ttyDecoder) skipRepeatedTimestamp() {
	d.untilSplit = fragmentBytes
	for n := range d.stamp {
		if text, err := d.in.Peek(n + 1); err != nil || text[n] != d.stamp[n] {
			return
		}
	}
	d.discardTimestamp()
}

// cutTime returns the timestamp at the start of text and the text after the following space, or 0
// and text if there is none.
func cutTime(text []byte) (int64, []byte) {
	end := bytes.IndexByte(text[:min(len(text), maxTimestampLen)], ' ')
	if end < 0 {
		return 0, text
	}

	var t time.Time
	if t.UnmarshalText(text[:end]) != nil || t.Year() < 1970 || t.Year() > 2261 { // the range of int64 nanoseconds
		return 0, text
	}
	return t.UnixNano(), text[end+1:]
}
