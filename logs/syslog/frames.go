package syslog

import "bytes"

// frames cuts what a connection brings into messages. There are two ways, by RFC 6587:
//
//	<34>Oct 11 … text⏎          a message ends with a newline or a zero byte
//	83 <34>1 2003-10-11 …       or it begins with its length, and may hold newlines
//
// The first message of a connection decides. Where it ends with a newline, so do all, since
// the second line of a text may begin with a number. Behind one with a length each decides
// for itself: if a length is wrong, the next newline is where reading can go on. With raw
// each decides, and needs no priority.
//
// If the first message ends with a zero byte and a priority follows, only zero bytes end the
// messages of that connection, so they may contain newlines. With raw, only end is a trailer.
type frames struct {
	max int  // bytes of a message; the rest is skipped
	raw bool // see Raw
	end byte // of a message without a length

	lines    bool // the first message of the connection had no length
	lengths  bool // it had one
	skip     int  // bytes to come of a message that was cut
	skipLine bool // the same, up to the end of the line
	trailer  trailer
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
func (f *frames) findTrailer(b []byte) int {
	switch {
	case f.raw:
		return bytes.IndexByte(b, f.end)
	case f.trailer == trailerZero:
		return bytes.IndexByte(b, 0)
	}
	i := indexNewlineOrZero(b)
	if i >= 0 && f.trailer == trailerUnknown {
		f.trailer = trailerAny
		if b[i] == 0 && f.lines {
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

// A frame is one message, or a step without one.
type frame struct {
	message []byte
	found   bool // message is one; it may be empty
	cut     bool // it was longer, or ended too early
	bytes   int  // to step over; 0: more bytes are needed
}

// next returns the first message of b. last says that nothing comes behind b.
func (f *frames) next(b []byte, last bool) frame {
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
		return frame{bytes: n}
	case f.skipLine:
		i := f.findTrailer(b)
		f.skipLine = i < 0
		if i < 0 {
			return frame{bytes: len(b)}
		}
		return frame{bytes: i + 1}
	case b[0] == '\n' || b[0] == '\r' || b[0] == 0:
		return frame{bytes: 1} // some senders give both a length and a newline
	}
	if !f.lines {
		head, n, more := f.length(b, last)
		if more {
			return frame{}
		}
		if head > 0 {
			f.lengths = true
			return f.counted(b, head, n, last)
		}
		f.lines = !f.raw && !f.lengths
	}
	return f.line(b, last)
}

// length reads a length. head is how many bytes it takes with its space; 0: there is none.
// more says that it takes more bytes to tell.
func (f *frames) length(b []byte, last bool) (head, n int, more bool) {
	const most = 7 // digits
	i := 0
	for i < len(b) && i < most && b[i] >= '0' && b[i] <= '9' {
		n = 10*n + int(b[i]-'0')
		i++
	}
	switch {
	case i == 0 || b[0] == '0':
		return 0, 0, false
	case i+1 >= len(b) && (i == len(b) || b[i] == ' '):
		return 0, 0, !last
	case b[i] != ' ':
		return 0, 0, false
	case b[i+1] == '<':
		return i + 1, n, false
	case !f.raw || n > f.max:
		return 0, 0, false
	}
	// "404 not found" is no length: a message with one seldom has an end in it.
	rest := b[i+1:]
	if bytes.IndexByte(rest[:min(n, len(rest))], f.end) >= 0 {
		return 0, 0, false
	}
	if len(rest) < n {
		return 0, 0, !last
	}
	return i + 1, n, false
}

// counted returns a message of n bytes behind head.
func (f *frames) counted(b []byte, head, n int, last bool) frame {
	b = b[head:]
	want := min(n, f.max)
	if len(b) < want {
		if !last {
			return frame{}
		}
		return frame{message: b, found: true, cut: true, bytes: head + len(b)}
	}
	f.skip = n - want
	return frame{message: b[:want], found: true, cut: n > want, bytes: head + want}
}

// line returns a message up to its end.
func (f *frames) line(b []byte, last bool) frame {
	i := f.findTrailer(b)
	switch {
	case i > f.max:
		return frame{message: b[:f.max], found: true, cut: true, bytes: i + 1}
	case i >= 0:
		return frame{message: b[:i], found: true, bytes: i + 1}
	case len(b) > f.max:
		f.skipLine = true
		return frame{message: b[:f.max], found: true, cut: true, bytes: len(b)}
	case last:
		return frame{message: b, found: true, bytes: len(b)}
	}
	return frame{}
}

// datagram calls f with each message of a datagram. The standard wants one in each; but
// some relays pack several, of which each begins a line with its priority. Other newlines
// belong to the text. With raw each line is a message.
func datagram(b []byte, format Format, most int, f func(message []byte, cut bool)) {
	fr := frames{max: most, raw: format.Kind == Raw, end: format.end()}
	if head, n, _ := fr.length(b, true); fr.raw || head > 0 && head+n <= len(b) {
		for len(b) > 0 {
			one := fr.next(b, true)
			if one.found {
				f(one.message, one.cut)
			}
			b = b[one.bytes:]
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
			if i += n; new(Message).begins(b[i+1:]) {
				break
			}
			i++
		}
		f(b[:min(i, most)], i > most)
		b = b[min(i+1, len(b)):]
	}
}

// begins reports whether b begins with a priority.
func (m *Message) begins(b []byte) bool {
	_, ok := m.priority(b)
	return ok
}

// end returns what messages without a length end with.
func (f Format) end() byte {
	if f.Null && f.Kind == Raw {
		return 0
	}
	return '\n'
}
