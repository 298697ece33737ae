package kubepods

import (
	"bytes"
	"time"

	"github.com/cespare/xxhash/v2"
)

// maxLineBytes limits the length of a line. Longer lines are truncated and counted.
const maxLineBytes = 1 << 20

// A logLine is one line of a response. The kubelet prefixes it with a timestamp:
//
//	2006-01-02T15:04:05.123456789Z text
//
// Text without a timestamp is not a line of the log. It is either the rest of a split line that
// started before the requested time, or a kubelet error.
type logLine struct {
	lineID
	text      []byte // without the newline; valid until the splitter is used again
	stray     bool   // has no timestamp
	truncated bool   // exceeded maxLineBytes
}

// A lineSplitter splits the chunks of a response into lines.
type lineSplitter struct {
	partial    []byte // the start of an unterminated line
	truncated  bool   // partial has overflowed
	timestamps timestampParser
}

// splitChunk calls emit for each line that ends in chunk, until it returns an error.
func (s *lineSplitter) splitChunk(chunk []byte, emit func(logLine) error) error {
	for {
		end := bytes.IndexByte(chunk, '\n')
		if end < 0 {
			s.appendPartial(chunk)
			return nil
		}

		text := chunk[:end]
		if len(s.partial) > 0 {
			s.appendPartial(text)
			text = s.partial
		}
		l := s.parseLine(text)
		s.partial = s.partial[:0]
		s.truncated = false

		chunk = chunk[end+1:]
		if err := emit(l); err != nil {
			return err
		}
	}
}

// appendPartial extends the unterminated line, up to the size limit.
func (s *lineSplitter) appendPartial(part []byte) {
	room := maxTimestampLen + maxLineBytes - len(s.partial)
	s.truncated = s.truncated || len(part) > room
	s.partial = append(s.partial, part[:min(len(part), room)]...)
}

// partialLine returns the text after the last newline, or false if there is none.
func (s *lineSplitter) partialLine() (logLine, bool) {
	return s.parseLine(s.partial), len(s.partial) > 0
}

// parseLine separates the timestamp from the text of a line.
func (s *lineSplitter) parseLine(text []byte) logLine {
	at, size := s.timestamps.parse(text)
	l := logLine{text: text[size:], stray: size == 0, truncated: s.truncated}
	if len(l.text) > maxLineBytes {
		l.text = l.text[:maxLineBytes]
		l.truncated = true
	}
	if !l.truncated {
		l.text = bytes.TrimSuffix(l.text, carriageReturn)
	}

	l.lineID = lineID{Time: at, Hash: uint32(xxhash.Sum64(l.text))}
	return l
}

// carriageReturn ends the lines of terminals and Windows programs. It is not part of the text.
var carriageReturn = []byte("\r")

// maxTimestampLen is the length of the longest timestamp, including the trailing space.
const maxTimestampLen = len("2006-01-02T15:04:05.123456789+07:00 ")

// A timestampParser parses timestamps. It caches the last second, which consecutive lines usually
// share.
type timestampParser struct {
	text   [len("2006-01-02T15:04:05")]byte
	zone   [6]byte
	second int64 // Unix ns
}

// parse returns the timestamp at the start of text in Unix ns, and its length including the
// trailing space. It returns 0, 0 if there is none.
func (p *timestampParser) parse(text []byte) (at int64, size int) {
	const (
		date     = len(p.text)
		fraction = len("2006-01-02T15:04:05.123456789")
	)

	size = fraction + 2
	if len(text) > fraction && text[fraction] != 'Z' {
		size = maxTimestampLen
	}
	if len(text) < size || text[date] != '.' || text[size-1] != ' ' {
		return 0, 0
	}

	ns := int64(0)
	for _, c := range text[date+1 : fraction] {
		if c < '0' || c > '9' {
			return 0, 0
		}
		ns = ns*10 + int64(c-'0')
	}

	zone := text[fraction : size-1]
	if string(p.text[:]) != string(text[:date]) || string(p.zone[:len(zone)]) != string(zone) {
		t, err := time.Parse(time.RFC3339, string(text[:date])+string(zone))
		if err != nil || t.Year() < 1970 || t.Year() > 2261 { // the range of int64 nanoseconds
			return 0, 0
		}
		copy(p.text[:], text)
		copy(p.zone[:], zone)
		p.second = t.UnixNano()
	}

	if p.second == 0 && ns == 0 {
		ns = 1 // a lineID needs a non-zero timestamp
	}
	return p.second + ns, size
}
