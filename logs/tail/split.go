package tail

import (
	"bytes"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/logs"
)

// appendLines appends each line of data that has its newline to list, up to room of them,
// and returns how many bytes they take. The first is like first, which says where data
// begins; each next one is a nanosecond later.
func appendLines(list []logs.Entry, data []byte, first logs.Entry, limit int) ([]logs.Entry, int) {
	e, at := first, 0
	for range limit {
		size := bytes.IndexByte(data[at:], '\n')
		if size < 0 {
			break
		}
		e.Line, e.At = trimLine(data[at:at+size]), first.At+int64(at)
		list = append(list, e)
		e.Time++
		at += size + 1
	}
	return list, at
}

// trimLine returns a line without the carriage return at its end, and without the zeros that
// it begins with where a program went on writing at its old place in a truncated file.
func trimLine(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\r' {
		line = line[:n-1]
	}
	if len(line) > 0 && line[0] == 0 {
		line = bytes.TrimLeft(line, "\x00")
	}
	return line
}

// appendLines is what the function of that name is, for lines in another charset than
// UTF-8. Their text is put into text, which grows.
func (c *charset) appendLines(list []logs.Entry, data []byte, first logs.Entry, limit int, text *[]byte) ([]logs.Entry, int) {
	e, at := first, 0
	for range limit {
		size := c.indexNewline(data[at:])
		if size < 0 {
			break
		}
		e.Line, e.At = c.decodeLine(data[at:at+size], text), first.At+int64(at)
		list = append(list, e)
		e.Time++
		at += size + len(c.newline)
	}
	return list, at
}

// decodeLine returns a line in UTF-8. Its bytes are in text.
func (c *charset) decodeLine(line []byte, text *[]byte) []byte {
	if c.decoder == nil {
		return trimLine(line)
	}
	from := len(*text)
	*text = c.appendUTF8(*text, line)
	return trimLine((*text)[from:len(*text):len(*text)])
}

// findSplitPoint returns how many bytes of a line that is too long become one of its pieces: at
// most max, and no part of a character.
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
