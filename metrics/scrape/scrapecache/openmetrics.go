package scrapecache

import (
	"bytes"
	"cmp"
)

// OpenMetrics is read by Prometheus' parser, which validates more than single lines. However, a
// page that differs from the previous one only in plain sample values is equally valid. All lines
// of a parsed page are therefore cached, including metadata, and the next page is first compared
// with them. If a line differs, or has a timestamp or an exemplar, the page is parsed in full.

// tryReadUnchanged reads an OpenMetrics page that has the cached lines in the same order, with
// plain values. For any other page it returns false, and the caller must restart the pass.
func (w *Walk) tryReadUnchanged(body []byte) bool {
	if w.matcher.resolveAll || len(w.matcher.old) == 0 {
		return false
	}

	for len(body) > 0 {
		body = w.readKnownLines(body)
		if len(body) == 0 || w.matcher.pos == len(w.matcher.old) {
			return false // a page must end with "# EOF"
		}

		e := &w.matcher.old[w.matcher.pos]
		n := w.readExpectedLine(e, body)
		if n == 0 || w.cost.countWork(n) != nil {
			return false
		}
		if e.flags&meta == 0 && !isPlainTail(body[e.size:n]) {
			return false
		}
		body = body[n:]
	}

	return w.matcher.pos == len(w.matcher.old) && w.matcher.old[w.matcher.pos-1].flags&isEnd != 0
}

// isPlainTail reports whether tail is valid OpenMetrics without a timestamp: a space, a value and a
// newline.
func isPlainTail(tail []byte) bool {
	last := len(tail) - 1
	return tail[0] == ' ' && !bytes.ContainsAny(tail[1:last], " \t")
}

// A lineCursor tracks the parser's position in the lines of an OpenMetrics page.
type lineCursor struct {
	rest []byte // lines not cached yet; nil: the cursor is inactive
}

// cacheLinesBefore caches the metadata lines before the sample with this series text, and skips the
// sample's line. text is nil at the end of the page.
func (w *Walk) cacheLinesBefore(text []byte) error {
	for len(w.cursor.rest) > 0 {
		rest := w.cursor.rest
		size := bytes.IndexByte(rest, '\n') + 1
		if size == 0 {
			size = len(rest)
		}
		line := rest[:size]

		isSample := line[0] != '#'
		isParsedSample := text != nil && bytes.HasPrefix(line, text)
		if isSample && !isParsedSample {
			w.cursor.rest = nil // out of step with the parser; the next page is parsed in full too
			return nil
		}
		w.cursor.rest = rest[size:]
		if isSample {
			return nil
		}

		flags := classifyMetaLine(line)
		known := w.cacheMetaLine(line, flags)
		switch {
		case known:
		case w.visit.Rules.HonorMetadata:
			w.family.changed = w.family.parsed.Family
		case flags&isType != 0: // the type hint may differ
			w.family.changed = string(w.family.typeName)
		}

		if err := cmp.Or(w.chargeGrowth(), w.cost.countWork(size)); err != nil {
			return err
		}
	}
	return nil
}

// classifyMetaLine returns the flags of a line without a sample.
func classifyMetaLine(line []byte) entryFlags {
	switch {
	case bytes.HasPrefix(line, []byte("# EOF")):
		return meta | isEnd
	case bytes.HasPrefix(line, []byte("# TYPE ")):
		return meta | isType
	case bytes.HasPrefix(line, []byte("# HELP ")):
		return meta | isHelp
	}
	return meta
}

func (c *lineCursor) isActive() bool { return c.rest != nil }
