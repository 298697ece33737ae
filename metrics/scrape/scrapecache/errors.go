package scrapecache

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxErrorBytes is more than an error about an ordinary line has. Errors are kept for each target.
const maxErrorBytes = 16 << 10

// shortenError truncates an error that quotes much of a page.
func shortenError(err error) error {
	if text := err.Error(); len(text) > maxErrorBytes {
		return fmt.Errorf("%.200s…", text)
	}
	return err
}

// annotateLineError adds to err the number of the line at which rest, a suffix of body, starts. It
// also adds the series text if that was parsed.
func annotateLineError(l *exposition.Line, body, rest []byte, err error) error {
	if errors.Is(err, errCorruptCache) || errors.Is(err, errNULByte) || errors.Is(err, ErrSlow) {
		return err
	}
	err = shortenError(err)

	line := 1 + bytes.Count(body[:len(body)-len(rest)], []byte("\n"))
	text := l.Text
	if l.Kind != exposition.Series || len(text) == 0 {
		return fmt.Errorf("line %d: %w", line, err)
	}
	return fmt.Errorf("line %d: %.200s: %w", line, text, err)
}

// quotedPart matches the part of the body that Prometheus' parser quotes in an error.
var quotedPart = regexp.MustCompile(`while parsing: ("(?:[^"\\]|\\.)*")$`)

// annotateParserError adds a line number to an error from Prometheus' parser, or to an error about
// the series that it read last, whose text is last. Protobuf has no lines.
func (v *Visit) annotateParserError(body, last []byte, err error) error {
	if errors.Is(err, errCorruptCache) || errors.Is(err, ErrSlow) {
		return err
	}

	err = shortenError(err)
	if v.isProtobuf() {
		return err
	}

	part := last
	if m := quotedPart.FindStringSubmatch(err.Error()); m != nil {
		text, unquoteErr := strconv.Unquote(m[1])
		if unquoteErr != nil {
			return err
		}
		part = []byte(strings.TrimSuffix(text, "\n"))
	}

	at := findLineNumber(body, part)
	if at == 0 {
		return err
	}
	return fmt.Errorf("line %d: %w", at, err)
}

// findLineNumber returns the number of the only line that begins with part, or 0.
func findLineNumber(body, part []byte) (found int) {
	if len(part) == 0 {
		return 0
	}

	n := 0
	for line := range bytes.Lines(body) {
		n++
		if !bytes.HasPrefix(line, part) {
			continue
		}
		if found != 0 {
			return 0
		}
		found = n
	}
	return found
}

// bodyLimitError returns an error that names the exceeded body size limit.
func (l *Limits) bodyLimitError() error {
	if l.BodyBytes > 0 {
		return fmt.Errorf("body_size_limit exceeded (limit: %d bytes)", l.BodyBytes)
	}
	return fmt.Errorf("body is larger than %d MiB, the most that is read without a limit: "+
		"set body_size_limit to allow more", l.MaxBody()>>20)
}

// recordRejected keeps the series text of the first rejected sample.
func (t *Tally) recordRejected(text []byte) {
	if t.needsExample() {
		t.Refused = string(text)
	}
}

// recordRejectedEntry is recordRejected for a parser's current sample. Protobuf has no readable
// series text.
func (t *Tally) recordRejectedEntry(v *Visit, p textparse.Parser, text []byte) {
	if t.needsExample() && v.isProtobuf() {
		var lset telemetry.Labels
		p.Labels(&lset)
		text = []byte(lset.String())
	}
	t.recordRejected(text)
}

func (t *Tally) needsExample() bool {
	return t.Refused == "" && t.Duplicates+t.OutOfOrder+t.OutOfBounds > 0
}
