package tail

import (
	"bytes"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/logs"
)

// appendLines appends up to limit complete lines of data to list, and returns the bytes consumed.
// first is the template of the entries and has the offset of data. Each entry is a nanosecond later
// than the previous one.
func appendLines(list []logs.Entry, data []byte, first logs.Entry, limit int) ([]logs.Entry, int) {
	e := first
	at := 0
	for range limit {
		size := bytes.IndexByte(data[at:], '\n')
		if size < 0 {
			break
		}

		e.Line = trimLine(data[at : at+size])
		e.At = first.At + int64(at)
		list = append(list, e)

		e.Time++
		at += size + 1
	}
	return list, at
}

// trimLine removes a trailing carriage return, and the leading zeros left by a program that
// continues to write at its old offset in a truncated file.
func trimLine(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\r' {
		line = line[:n-1]
	}
	if len(line) > 0 && line[0] == 0 {
		line = bytes.TrimLeft(line, "\x00")
	}
	return line
}

// appendLines is like the function appendLines, for charsets other than UTF-8. It appends the
// decoded lines to text.
func (c *charset) appendLines(
	list []logs.Entry, data []byte, first logs.Entry, limit int, text *[]byte,
) ([]logs.Entry, int) {
	e := first
	at := 0
	for range limit {
		size := c.indexNewline(data[at:])
		if size < 0 {
			break
		}

		e.Line = c.decodeLine(data[at:at+size], text)
		e.At = first.At + int64(at)
		list = append(list, e)

		e.Time++
		at += size + len(c.newline)
	}
	return list, at
}

// decodeLine returns a line in UTF-8. Decoded bytes are appended to text.
func (c *charset) decodeLine(line []byte, text *[]byte) []byte {
	if c.decoder == nil {
		return trimLine(line)
	}

	from := len(*text)
	*text = c.appendUTF8(*text, line)
	return trimLine((*text)[from:len(*text):len(*text)])
}

// findSplitPoint returns the length of the first fragment of an oversized line: at most max bytes,
// ending at a character boundary.
func (c *charset) findSplitPoint(line []byte, max int) int {
	if len(line) <= max {
		return len(line)
	}
	if c.decoder != nil {
		return max - max%len(c.newline)
	}

	for cut := max; cut > max-utf8.UTFMax; cut-- {
		if utf8.RuneStart(line[cut]) {
			return cut
		}
	}
	return max
}
