// Package kubeletfake is an API server that knows pods and answers for the logs of their
// containers as kubelets do, in memory and in the time of the test. It is plain: what is
// asked for is looked for in a list of lines.
//
//	test ── Start, Write, Rotate, Exit ──► Container ◄── GET pods/NAME/log ── what is tested
//
// The rules of kubelets that matter for who reads logs are obeyed: only the present file is
// read; lines older than sinceTime are left out piece by piece; a reader that follows goes
// on in the next file only if it had read the one before to its end (MissRotation); and
// what goes wrong after the answer has begun stands in it as text (Fail).
package kubeletfake

import (
	"strings"
	"time"
)

// A Piece is a line of the file that a container runtime writes.
type Piece struct {
	At   time.Time
	Text string
	More bool // the line goes on in the next piece
}

// A logFile is what a runtime writes until it is rotated.
type logFile struct {
	records []Piece
	next    *logFile // after a rotation
}

// A cursor is how far one answer is in a file.
type cursor struct {
	file    *logFile
	index   int
	midLine bool // of a line
}

// readRecord returns what comes next, or false at the end of the file. What is older than since
// is left out.
func (c *cursor) readRecord(since time.Time) (text string, ok bool) {
	if c.index == len(c.file.records) {
		return "", false
	}
	record := c.file.records[c.index]
	c.index++
	startsLine := !c.midLine
	c.midLine = record.More
	if record.At.Before(since) {
		return "", true
	}
	var out strings.Builder
	if startsLine {
		out.WriteString(record.At.UTC().Format("2006-01-02T15:04:05.000000000Z07:00 "))
	}
	out.WriteString(record.Text)
	if !record.More {
		out.WriteByte('\n')
	}
	return out.String(), true
}

// Answer returns what a kubelet answers for a file of pieces.
func Answer(records []Piece, since time.Time) []byte {
	c := cursor{file: &logFile{records: records}}
	var out []byte
	for text, ok := c.readRecord(since); ok; text, ok = c.readRecord(since) {
		out = append(out, text...)
	}
	return out
}
