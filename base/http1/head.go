package http1

import (
	"bytes"
	"errors"
	"net/http"
	"strconv"
	"strings"
)

// ErrUnusual means that this package does not support a response, which may still be valid.
var ErrUnusual = errors.New("response is not plain HTTP/1.1 with a length or chunks")

// maxHead bounds the head of a response, in bytes.
const maxHead = 32 << 10

// Chunked is the Length of a body that comes in chunks.
const Chunked = -1

// unknownLength is the Length until a header field sets it.
const unknownLength = -2

// A Head holds the status and the framing of a response.
type Head struct {
	Code   int    // 200 to 299, or 400 and more
	Status string // code and text; empty: 200
	Length int64  // of the body in bytes, or Chunked
	Last   bool   // the connection closes after this response
}

// ParseHead parses the head of a response and calls onField for each field that does not concern
// framing; name and val are slices of b. n is the length of the head including the empty line, or 0
// if the head is incomplete. The error is ErrUnusual.
func ParseHead(b []byte, onField func(name, val []byte)) (h Head, n int, err error) {
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		if len(b) > maxHead || hasBareNewline(b) {
			return Head{}, 0, ErrUnusual
		}
		return Head{}, 0, nil
	}

	line, rest, _ := bytes.Cut(b[:end+2], []byte("\r\n"))
	if hasControls(line) {
		return Head{}, 0, ErrUnusual
	}
	if h, err = parseStatus(line); err != nil {
		return Head{}, 0, err
	}

	for len(rest) > 0 {
		line, rest, _ = bytes.Cut(rest, []byte("\r\n"))
		name, val, ok := bytes.Cut(line, []byte(":"))
		if !ok || !isToken(name) || hasControls(val) {
			return Head{}, 0, ErrUnusual
		}

		val = bytes.Trim(val, " \t")
		isFraming, err := h.parseFramingField(name, val)
		if err != nil {
			return Head{}, 0, err
		}
		if !isFraming {
			onField(name, val)
		}
	}

	if err := h.checkLength(); err != nil {
		return Head{}, 0, err
	}
	return h, end + 4, nil
}

// parseStatus parses the status line. Informational responses and redirects are unusual.
func parseStatus(line []byte) (h Head, err error) {
	text, ok := bytes.CutPrefix(line, []byte("HTTP/1.1 "))
	hasLongCode := len(text) > 3 && text[3] != ' '
	if !ok || len(text) < 3 || hasLongCode {
		return Head{}, ErrUnusual
	}

	code, err := strconv.Atoi(string(text[:3]))
	isRedirect := code >= 300 && code < 400
	isUnusual := code < 200 || isRedirect || code == http.StatusResetContent
	if err != nil || isUnusual {
		return Head{}, ErrUnusual
	}

	h = Head{Code: code, Length: unknownLength}
	if code != http.StatusOK {
		h.Status = string(text)
	}
	return h, nil
}

// parseFramingField applies a header field to h if it concerns framing, and reports whether it
// does.
func (h *Head) parseFramingField(name, val []byte) (isFraming bool, err error) {
	switch {
	case Is(name, "Content-Length"):
		n, err := strconv.ParseUint(string(val), 10, 62)
		if h.Length != unknownLength || err != nil {
			return true, ErrUnusual
		}
		h.Length = int64(n)
	case Is(name, "Transfer-Encoding"):
		if h.Length != unknownLength || !Is(val, "chunked") {
			return true, ErrUnusual
		}
		h.Length = Chunked
	case Is(name, "Connection"):
		h.Last = h.Last || !Is(val, "keep-alive")
	case Is(name, "Trailer"), Is(name, "Upgrade"):
		return true, ErrUnusual
	default:
		return false, nil
	}
	return true, nil
}

// checkLength checks that the length is known after the last field. Status 204 implies length 0.
func (h *Head) checkLength() error {
	if h.Code == http.StatusNoContent {
		if h.Length != unknownLength && h.Length != 0 {
			return ErrUnusual
		}
		h.Length = 0
	}

	if h.Length == unknownLength {
		return ErrUnusual
	}
	return nil
}

// Is reports whether b equals s, ignoring case.
func Is(b []byte, s string) bool { return len(b) == len(s) && strings.EqualFold(string(b), s) }

// hasBareNewline reports whether a line ends without a carriage return. Scripts write such heads
// and net/http accepts them, but ParseHead would never find their end.
func hasBareNewline(b []byte) bool {
	for at := 0; ; at++ {
		i := bytes.IndexByte(b[at:], '\n')
		if i < 0 {
			return false
		}
		at += i
		if at == 0 || b[at-1] != '\r' {
			return true
		}
	}
}

// hasControls reports whether b has a control character other than a tab. That includes characters
// that other parsers treat as the end of a line.
func hasControls(b []byte) bool {
	return bytes.ContainsFunc(b, func(r rune) bool {
		isControl := r < ' ' || r == 0x7F
		return isControl && r != '\t'
	})
}

// isToken reports whether b may be the name of a header field.
func isToken(b []byte) bool {
	for _, c := range b {
		if c <= ' ' || c >= 0x7F || strings.IndexByte(`"(),/:;<=>?@[\]{}`, c) >= 0 {
			return false
		}
	}
	return len(b) > 0
}
