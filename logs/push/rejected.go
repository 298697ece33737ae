package push

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A response names only a few of the rejected lines, and only the start and end of a long response
// are kept. If it states the limit, the request's lines that exceed the limit are counted instead.

// countRejected returns how many lines of recs a response rejects. reported is the number that the
// response names.
func (e *endpoint) countRejected(recs []queue.Record, reason, text string, reported int) int {
	isRejected := parseRejectionRule(reason, text)
	if isRejected == nil {
		return reported
	}

	pieces, err := e.Cut(recs)
	if err != nil {
		return reported
	}

	n := 0
	for _, p := range pieces {
		if isRejected(p) {
			n++
		}
	}
	return max(n, reported)
}

// timestampPattern matches the timestamps in Loki's responses.
var timestampPattern = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+Z?`)

// parseRejectionRule returns a predicate for the lines that exceed the limit stated in text, or nil
// if text states none.
func parseRejectionRule(reason, text string) func(deliver.Piece) bool {
	switch reason {
	case "too_old", "too_new":
		limit := findTimeLimit(text, reason == "too_old")
		if limit == 0 {
			return nil
		}
		if reason == "too_old" {
			return func(p deliver.Piece) bool { return p.Time <= limit+999 } // the text has whole seconds
		}
		return func(p deliver.Piece) bool { return p.Time >= limit }
	case lineTooLong:
		const prefix = "max entry size '"
		limit := 0
		if _, after, ok := strings.Cut(strings.ToLower(text), prefix); ok {
			_, _ = fmt.Sscanf(after, "%d", &limit) // 0 where there is no number
		}
		if limit == 0 {
			return nil
		}
		return func(p deliver.Piece) bool { return textLength(p.Of.(decodedLine).entry) > limit }
	case streamLimited:
		return func(p deliver.Piece) bool { return strings.Contains(text, p.Of.(decodedLine).labels) }
	}
	return nil
}

// findTimeLimit returns the latest or else the earliest timestamp in text, in Unix ms, or 0 if text
// has none.
func findTimeLimit(text string, latest bool) (limit int64) {
	for _, match := range timestampPattern.FindAllString(text, -1) {
		at, err := time.Parse(time.RFC3339, match)
		if err != nil {
			continue
		}

		ms := at.UnixMilli()
		isLater := ms > limit
		if limit == 0 || isLater == latest {
			limit = ms
		}
	}
	return limit
}

// textLength returns the length of the line in an Entry message.
func textLength(entry []byte) (n int) {
	_ = forEachField(entry, func(field protowire.Number, b []byte) error {
		if field == fieldLine {
			n = len(b)
		}
		return nil
	})
	return n
}
