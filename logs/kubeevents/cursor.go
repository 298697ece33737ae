package kubeevents

import (
	"encoding/json"
	"fmt"
	"time"
)

// A cursor says up to where events were sent. It is written as JSON, on disk and between
// nodes; what a newer version adds is skipped.
type cursor struct {
	Version uint64    `json:"resourceVersion,string,omitempty"` // all changes up to it; 0: only Time is known
	Time    time.Time `json:"time,omitzero"`                    // of the newest event
}

// encode returns c for other nodes.
func (c cursor) encode() []byte {
	text, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("BUG: a cursor is no JSON: %v", err))
	}
	return text
}

// decodeCursor is the inverse of encode; what it cannot read is no cursor.
func decodeCursor(text []byte) cursor {
	var c cursor
	if len(text) == 0 || json.Unmarshal(text, &c) != nil || !isEncodable(c.Time) {
		return cursor{}
	}
	return c
}

// isEncodable reports whether t has a form in RFC 3339. Decoders accept more years and zones.
func isEncodable(t time.Time) bool {
	_, err := t.MarshalText()
	return err == nil
}

// maxCursor returns the one of two cursors that has more behind it.
func maxCursor(a, b cursor) cursor {
	if b.Version > a.Version || b.Version == a.Version && b.Time.After(a.Time) {
		return b
	}
	return a
}

// isNew reports whether an event is new. Where only a time is known, events of that second
// may have been sent or not, and are sent.
func (c cursor) isNew(e event) bool {
	if c.Version > 0 {
		return e.version > c.Version
	}
	return !e.time.Before(c.Time.Truncate(time.Second))
}

// advancePast moves c behind an event.
func (c *cursor) advancePast(e event) {
	c.Version = max(c.Version, e.version)
	if e.time.After(c.Time) && isEncodable(e.time) {
		c.Time = e.time
	}
}
