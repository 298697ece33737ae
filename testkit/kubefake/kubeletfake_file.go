package kubefake

import (
	"strings"
	"time"
)

// The code in kubeletfake*.go is an in-memory fake of an API server that serves pods, and the logs of their
// containers as a kubelet does. It also works in virtual time. Each request scans a list of lines.
//
//	test ── Start, Write, Rotate, Exit ──► Container ◄── GET pods/NAME/log ── code under test
//
// The fake reproduces the kubelet behaviour that affects log readers. Only the current file is
// read. sinceTime filters each record, even within a line. A stream with follow=true continues in
// the next file only after it has read the previous one to its end (but see MissRotation). An error
// after the start of a response appears as text in its body (Fail).

// A LogRecord is one record in the log file of a container runtime: a line or a part of one.
type LogRecord struct {
	At      time.Time
	Text    string
	Partial bool // the line continues in the next record
}

// A logFile holds the records that a runtime writes between two rotations.
type logFile struct {
	records []LogRecord
	next    *logFile // after a rotation
}

// A cursor is the read position of one response.
type cursor struct {
	file    *logFile
	index   int
	midLine bool // the previous record was partial
}

// readRecord returns the text of the next record, or false at the end of the file. The text is
// empty if the record is older than since.
func (c *cursor) readRecord(since time.Time) (text string, ok bool) {
	if c.index == len(c.file.records) {
		return "", false
	}
	record := c.file.records[c.index]
	c.index++
	startsLine := !c.midLine
	c.midLine = record.Partial
	if record.At.Before(since) {
		return "", true
	}
	var out strings.Builder
	if startsLine {
		out.WriteString(record.At.UTC().Format("2006-01-02T15:04:05.000000000Z07:00 "))
	}
	out.WriteString(record.Text)
	if !record.Partial {
		out.WriteByte('\n')
	}
	return out.String(), true
}

// EncodeLog returns the response body that a kubelet sends for a file with the given records.
func EncodeLog(records []LogRecord, since time.Time) []byte {
	c := cursor{file: &logFile{records: records}}
	var out []byte
	for text, ok := c.readRecord(since); ok; text, ok = c.readRecord(since) {
		out = append(out, text...)
	}
	return out
}
