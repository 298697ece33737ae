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

// The two streams of a container. One with a terminal has stdout alone.
const (
	stdout = iota
	stderr
	numStreams
)

// bufferBytes is what is read at once. It has room for a whole piece of a line.
const bufferBytes = 32 << 10

// A fragment is a part of a line: the daemon cuts lines after 16 KiB.
type fragment struct {
	stream int
	time   int64  // Unix ns
	text   []byte // without the newline; valid until the next piece is read
	ends   bool   // the line ends here
	stray  bool   // has no time, so it is no part of a log
}

// A decoder reads pieces until the answer ends; then next returns io.EOF.
type decoder interface{ next() (fragment, error) }

// newDecoder returns the decoder of an answer.
func newDecoder(in *bufio.Reader, terminal bool) decoder {
	if terminal {
		return &ttyDecoder{in: in}
	}
	return &frameDecoder{in: in}
}

// frameDecoder decodes the log of a container without a terminal. Each frame is a piece:
//
//	| stream byte | 0 0 0 | length uint32, big-endian | time, space, text |
//
// Stream 1 is stdout, 2 stderr; 3 is an error of the daemon. Text that ends a line has a
// newline at its end.
type frameDecoder struct {
	in      *bufio.Reader
	used    int      // bytes at the beginning of in that were lent as a piece
	left    int      // bytes of the frame after them
	current fragment // the frame's stream and time
}

// errFormat says that an answer is no log.
var errFormat = errors.New("answer of the daemon is not in the format of a log")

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
	p.text, p.ends = text, false
	if f.left == 0 {
		p.text, p.ends = bytes.CutSuffix(text, []byte("\n"))
	}
	return p, nil
}

// readHeader reads the head of a frame.
func (f *frameDecoder) readHeader() error {
	head, err := f.in.Peek(8)
	switch {
	case err != nil && len(head) == 0:
		return err
	case err != nil:
		return toUnexpectedEOF(err)
	case head[0] > 3 || head[1] != 0 || head[2] != 0 || head[3] != 0:
		return errFormat
	}
	kind, size := head[0], binary.BigEndian.Uint32(head[4:])
	_, _ = f.in.Discard(len(head))
	if kind == 3 {
		text, _ := io.ReadAll(io.LimitReader(f.in, int64(min(size, 1024))))
		return fmt.Errorf("daemon cannot read the log: %s", bytes.TrimSpace(text))
	}
	f.left, f.current = int(size), fragment{stream: stdout}
	if kind == 2 {
		f.current.stream = stderr
	}
	return nil
}

// toUnexpectedEOF returns err for an answer that ends in the middle of something.
func toUnexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// fragmentBytes is after how many bytes the daemon cuts a line.
const fragmentBytes = 16 << 10

// maxTimestampLen is more than the longest time with the space behind it.
const maxTimestampLen = 40

// ttyDecoder decodes the log of a container with a terminal: lines, each with its time. Where
// a line was cut its time stands once more in the middle:
//
//	time, space, 16 KiB of text, the same time, space, text, newline
type ttyDecoder struct {
	in         *bufio.Reader
	used       int      // bytes at the beginning of in that were lent as a piece
	untilSplit int      // bytes until the daemon may have cut; 0: it may have here
	stamp      []byte   // of the line, with the space; empty between two lines
	current    fragment // the line's time
}

func (p *ttyDecoder) next() (fragment, error) {
	_, _ = p.in.Discard(p.used) // they are in the buffer
	p.used = 0
	switch {
	case len(p.stamp) == 0 && !p.current.stray:
		if err := p.readTimestamp(); err != nil {
			return fragment{}, err
		}
	case p.untilSplit == 0:
		p.skipRepeatedTimestamp()
	}
	if _, err := p.in.Peek(1); err != nil {
		return fragment{}, err // the last line may have no end
	}
	text, _ := p.in.Peek(min(p.in.Buffered(), p.untilSplit))
	out := p.current
	if end := bytes.IndexByte(text, '\n'); end >= 0 {
		p.used, out.text, out.ends = end+1, text[:end], true
		p.stamp, p.current.stray = p.stamp[:0], false
		return out, nil
	}
	p.used, out.text = len(text), text
	p.untilSplit -= len(text)
	return out, nil
}

// readTimestamp reads the time of a line. It waits for no more bytes than the time has: the next
// ones may take hours.
func (p *ttyDecoder) readTimestamp() error {
	for n := 1; ; n++ {
		text, err := p.in.Peek(n)
		if err != nil && n == 1 {
			return err
		}
		if err == nil && text[n-1] != ' ' && text[n-1] != '\n' && n < maxTimestampLen {
			continue
		}
		at, rest := cutTime(text)
		p.current, p.untilSplit = fragment{stream: stdout, time: at, stray: at == 0}, fragmentBytes
		if at != 0 {
			p.stamp = append(p.stamp[:0], text[:n-len(rest)]...)
			_, _ = p.in.Discard(len(p.stamp))
		}
		return nil
	}
}

// skipRepeatedTimestamp leaves out the time that stands where the daemon has cut the line.
func (p *ttyDecoder) skipRepeatedTimestamp() {
	p.untilSplit = fragmentBytes
	for n := range p.stamp {
		if text, err := p.in.Peek(n + 1); err != nil || text[n] != p.stamp[n] {
			return
		}
	}
	_, _ = p.in.Discard(len(p.stamp))
}

// cutTime returns the time that text begins with and what follows the space behind it,
// or 0 and text if there is none.
func cutTime(text []byte) (int64, []byte) {
	end := bytes.IndexByte(text[:min(len(text), maxTimestampLen)], ' ')
	if end < 0 {
		return 0, text
	}
	var t time.Time
	if t.UnmarshalText(text[:end]) != nil || t.Year() < 1970 || t.Year() > 2261 { // what int64 has room for
		return 0, text
	}
	return t.UnixNano(), text[end+1:]
}
