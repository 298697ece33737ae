package syslog

import "bytes"

// A framer splits a byte stream into messages. RFC 6587 defines two framings:
//
//	<34>Oct 11 … text⏎          a message ends with a newline or a zero byte
//	83 <34>1 2003-10-11 …       or it begins with its length, and may hold newlines
//
// The first message of a connection selects the framing. If it is delimited, so are all messages,
// because the second line of a text may start with a number. If it has a length, the framing is
// detected for each message, so that reading resumes at the next newline after a wrong length. With
// raw, the framing is always detected for each message, and no priority is required.
//
// If the first message ends with a zero byte and a priority follows, only zero bytes end the
// messages of that connection, so they may contain newlines. With raw, only delimiter is a trailer.
type framer struct {
	max       int  // bytes of a message; the rest is skipped
	raw       bool // see Raw
	delimiter byte // ends a message without a length

	delimited    bool // the first message of the connection had no length
	octetCounted bool // it had one
	skip         int  // remaining bytes of a truncated message
	skipLine     bool // skip the rest of a truncated message, up to its trailer
	trailer      trailer
}

// A trailer is the set of bytes that end the messages of a connection.
type trailer uint8

const (
	trailerUnknown   trailer = iota // no message has ended yet
	trailerFirstZero                // the first message ended with a zero byte; the next byte decides
	trailerZero                     // only a zero byte
	trailerAny                      // a newline or a zero byte
)

// findTrailer returns the index of the byte that ends the current message, or -1.
func (f *framer) findTrailer(b []byte) int {
	switch {
	case f.raw:
		return bytes.IndexByte(b, f.delimiter)
	case f.trailer == trailerZero:
		return bytes.IndexByte(b, 0)
	}

	i := indexNewlineOrZero(b)
	if i >= 0 && f.trailer == trailerUnknown {
		f.trailer = trailerAny
		if b[i] == 0 && f.delimited {
			f.trailer = trailerFirstZero
		}
	}
	return i
}

// indexNewlineOrZero returns the index of the first newline or zero byte, or -1. It searches
// in windows, so that a buffer without newlines is not scanned once for each message.
func indexNewlineOrZero(b []byte) int {
	const windowBytes = 512
	for start := 0; start < len(b); start += windowBytes {
		window := b[start:min(start+windowBytes, len(b))]
		newline := bytes.IndexByte(window, '\n')
		if newline >= 0 {
			window = window[:newline]
		}

		if zero := bytes.IndexByte(window, 0); zero >= 0 {
			return start + zero
		}
		if newline >= 0 {
			return start + newline
		}
	}
	return -1
}

// A frame is one message, or bytes to skip.
type frame struct {
	message   []byte
	found     bool // message is set, though it may be empty
	truncated bool // the message was too long or incomplete
	advance   int  // bytes consumed; 0: more bytes are needed
}

// nextFrame returns the first frame of b. atEOF is true if no more data follows b.
func (f *framer) nextFrame(b []byte, atEOF bool) frame {
	if f.trailer == trailerFirstZero && len(b) > 0 {
		f.trailer = trailerAny
		if b[0] == '<' {
			f.trailer = trailerZero
		}
	}

	switch {
	case len(b) == 0:
		return frame{}
	case f.skip > 0:
		n := min(f.skip, len(b))
		f.skip -= n
		return frame{advance: n}
	case f.skipLine:
		i := f.findTrailer(b)
		f.skipLine = i < 0
		if i < 0 {
			return frame{advance: len(b)}
		}
		return frame{advance: i + 1}
	case b[0] == '\n' || b[0] == '\r' || b[0] == 0:
		return frame{advance: 1} // some senders give both a length and a newline
	}

	if !f.delimited {
		head, n, more := f.parseLength(b, atEOF)
		if more {
			return frame{}
		}
		if head > 0 {
			f.octetCounted = true
			return f.readCounted(b, head, n, atEOF)
		}
		f.delimited = !f.raw && !f.octetCounted
	}
	return f.readDelimited(b, atEOF)
}

// parseLength parses a length prefix n. head is its size including the space, or 0 if there is no
// prefix. more is true if more bytes are needed to decide.
func (f *framer) parseLength(b []byte, atEOF bool) (head, n int, more bool) {
	const maxDigits = 7
	i := 0
	for i < len(b) && i < maxDigits && isDigit(b[i]) {
		n = 10*n + int(b[i]-'0')
		i++
	}

	switch {
	case i == 0 || b[0] == '0':
		return 0, 0, false
	case i == len(b), i+1 == len(b) && b[i] == ' ':
		return 0, 0, !atEOF
	case b[i] != ' ':
		return 0, 0, false
	case b[i+1] == '<':
		return i + 1, n, false
	case !f.raw || n > f.max:
		return 0, 0, false
	}

	// "404 not found" has no length prefix: counted messages rarely contain the delimiter.
	rest := b[i+1:]
	if bytes.IndexByte(rest[:min(n, len(rest))], f.delimiter) >= 0 {
		return 0, 0, false
	}
	if len(rest) < n {
		return 0, 0, !atEOF
	}
	return i + 1, n, false
}

// readCounted returns the message of n bytes that follows a prefix of head bytes.
func (f *framer) readCounted(b []byte, head, n int, atEOF bool) frame {
	b = b[head:]
	want := min(n, f.max)
	if len(b) < want {
		if !atEOF {
			return frame{}
		}
		return frame{message: b, found: true, truncated: true, advance: head + len(b)}
	}

	f.skip = n - want
	return frame{message: b[:want], found: true, truncated: n > want, advance: head + want}
}

// readDelimited returns the message up to the next trailer.
func (f *framer) readDelimited(b []byte, atEOF bool) frame {
	i := f.findTrailer(b)
	switch {
	case i > f.max:
		return frame{message: b[:f.max], found: true, truncated: true, advance: i + 1}
	case i >= 0:
		return frame{message: b[:i], found: true, advance: i + 1}
	case len(b) > f.max:
		f.skipLine = true
		return frame{message: b[:f.max], found: true, truncated: true, advance: len(b)}
	case atEOF:
		return frame{message: b, found: true, advance: len(b)}
	}
	return frame{}
}

// splitDatagram calls f with each message of a datagram. The standard allows only one, but some
// relays send several, each starting a line with its priority. Other newlines belong to the text.
// With raw, each line is a message.
func splitDatagram(b []byte, format Format, maxLen int, f func(message []byte, truncated bool)) {
	fr := framer{max: maxLen, raw: format.Kind == Raw, delimiter: format.delimiter()}
	head, n, _ := fr.parseLength(b, true)
	hasLength := head > 0 && head+n <= len(b)
	if fr.raw || hasLength {
		for len(b) > 0 {
			one := fr.nextFrame(b, true)
			if one.found {
				f(one.message, one.truncated)
			}
			b = b[one.advance:]
		}
		return
	}

	for len(b) > 0 {
		i := 0
		for {
			n := bytes.Index(b[i:], []byte("\n<"))
			if n < 0 {
				i = len(b)
				break
			}
			i += n
			if new(Message).hasPriorityPrefix(b[i+1:]) {
				break
			}
			i++
		}

		f(b[:min(i, maxLen)], i > maxLen)
		b = b[min(i+1, len(b)):]
	}
}

// hasPriorityPrefix reports whether b begins with a priority.
func (m *Message) hasPriorityPrefix(b []byte) bool {
	_, ok := m.parsePriority(b)
	return ok
}

// delimiter returns the byte that ends messages without a length prefix.
func (f Format) delimiter() byte {
	if f.Null && f.Kind == Raw {
		return 0
	}
	return '\n'
}
