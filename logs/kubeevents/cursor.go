package kubeevents

import (
	"encoding/json"
	"fmt"
	"time"
)

// A cursor is the position up to which events have been sent. It is encoded as JSON on disk and
// between nodes; unknown fields are ignored.
type cursor struct {
	Version uint64    `json:"resourceVersion,string,omitempty"` // inclusive; 0 if only Time is known
	Time    time.Time `json:"time,omitzero"`                    // of the newest event
}

// encode returns c for other nodes.
func (c cursor) encode() []byte {
	text, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("BUG: cannot encode a cursor as JSON: %v", err))
	}
	return text
}

// decodeCursor is the inverse of encode. It returns the zero cursor for invalid input.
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

// maxCursor returns the more advanced of two cursors.
func maxCursor(a, b cursor) cursor {
	winsTie := b.Version == a.Version && b.Time.After(a.Time)
	if b.Version > a.Version || winsTie {
		return b
	}
	return a
}

// isNew reports whether an event must be sent. If only a time is known, the events of that second
// may or may not have been sent, and count as new.
func (c cursor) isNew(e event) bool {
	if c.Version > 0 {
		return e.version > c.Version
	}
	return !e.time.Before(c.Time.Truncate(time.Second))
}

func (c *cursor) advancePast(e event) {
	c.Version = max(c.Version, e.version)
	if e.time.After(c.Time) && isEncodable(e.time) {
		c.Time = e.time
	}
}
