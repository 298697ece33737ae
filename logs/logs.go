// Package logs defines the types of the log pipeline: Entry, Stream, Origin, and Sink, the
// interface between its stages.
//
//	tail, journal, syslog, receive … ─► process, relabel ─► push ─► queue.Queue ─► HTTP
//
// Lines are passed in batches by function calls: no stage has a goroutine, a channel or a map per
// line. A line is a slice of the source's buffer, so a stage must copy it to retain it.
//
// A source may advance its position once Append has returned, because the lines are then on disk or
// were dropped on purpose. A stage that retains lines, such as the start of a stack trace, calls
// Hold on their Origin. The saved position is that of the oldest held line, so held lines are read
// again after a restart.
//
// Invariant: the caller may reuse the bytes of entries as soon as Append has returned.
//
// Invariant: the entries of an Origin or a Stream are appended in order, by one goroutine at a
// time.
//
// Invariant: this package starts no goroutines.
package logs

import (
	"context"

	"github.com/divvy-collector/divvy/telemetry"
)

// LabelTenant names the tenant that a line belongs to. It is not sent as a label.
const LabelTenant = "__tenant_id__"

// A Stream is an immutable label set that lines share. A source creates one for each label set and
// reuses it, because later stages cache their results by its address.
type Stream struct {
	// Labels identify the stream. Labels with the prefix "__" control processing and are not sent.
	Labels telemetry.Labels
}

// An Entry is one line.
type Entry struct {
	Stream *Stream
	Time   int64  // Unix ns
	Line   []byte // without the trailing newline; sinks must not modify it

	// Meta is structured metadata: labels of this line that are not part of the stream's identity.
	Meta telemetry.Labels

	Origin *Origin // nil: the line cannot be read again
	At     int64   // where the line begins in Origin
	Branch Branch  // distinguishes copies of the line
}

// A Sink accepts lines. It is safe for concurrent use. Sinks are compared by identity.
type Sink interface {
	// Append returns nil once the sink is responsible for all of list; it counts any entries that
	// it later fails to deliver. An error means that some entries were not accepted, and a retry
	// may duplicate the others. Append may block for a long time on a receiver or a limit. The sink
	// retains neither list nor the bytes in it.
	Append(ctx context.Context, list []Entry) error
}
