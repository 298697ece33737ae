package walk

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

// annotateLineError returns err with the number of the line at which rest begins, a part of
// body, and the series that it is of as far as that could be read.
func (w *Walk) annotateLineError(body, rest []byte, err error) error {
	if errors.Is(err, errCorruptCache) || errors.Is(err, errNULByte) {
		return err
	}
	line := 1 + bytes.Count(body[:len(body)-len(rest)], []byte("\n"))
	text := w.line.Text
	if w.line.Kind != exposition.Series || len(text) == 0 {
		return fmt.Errorf("line %d: %w", line, err)
	}
	return fmt.Errorf("line %d: %.200s: %w", line, text, err)
}

// quoted matches the part of the body that Prometheus' parser names in an error.
var quotedPart = regexp.MustCompile(`while parsing: ("(?:[^"\\]|\\.)*")$`)

// annotateParserError is placed for errors of Prometheus' parser, and for those about the
// series that it has read: last is the text of the one read last. A body in
// protobuf has no lines.
func (w *Walk) annotateParserError(body, last []byte, err error) error {
	if errors.Is(err, errCorruptCache) || parseMediaType(w.visit.Page.ContentType, w.rules.DefaultType) == mediaProtobuf {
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
		if n++; !bytes.HasPrefix(line, part) {
			continue
		}
		if found != 0 {
			return 0
		}
		found = n
	}
	return found
}

// bodyLimitError says which limit a body has hit.
func (l *Limits) bodyLimitError() error {
	if l.BodyBytes > 0 {
		return fmt.Errorf("body_size_limit exceeded (limit: %d bytes)", l.BodyBytes)
	}
	return fmt.Errorf("body is larger than %d MiB, the most that is read without a limit: set body_size_limit to allow more", l.MaxBody()>>20)
}

// recordRejected keeps the text of the first sample that was refused.
func (w *Walk) recordRejected(text []byte) {
	if w.needsExample() {
		w.Refused = string(text)
	}
}

// recordRejectedEntry is recordRejected for the sample of a parser. Protobuf has no readable text.
func (w *Walk) recordRejectedEntry(p textparse.Parser, text []byte) {
	if w.needsExample() && parseMediaType(w.visit.Page.ContentType, w.rules.DefaultType) == mediaProtobuf {
		var lset telemetry.Labels
		p.Labels(&lset)
		text = []byte(lset.String())
	}
	w.recordRejected(text)
}

func (w *Walk) needsExample() bool {
	return w.Refused == "" && w.Duplicates+w.OutOfOrder+w.OutOfBounds > 0
}
