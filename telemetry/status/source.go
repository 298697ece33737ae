package status

import (
	"strings"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Source is an input that a component reads log lines from: a file, a container, a journal or a
// listening address.
type Source struct {
	Component string        `json:"component"`
	Name      string        `json:"name"`              // path of the file, name of the container, address
	Open      bool          `json:"open"`              // lines can arrive
	Since     time.Time     `json:"since,omitzero"`    // when this node started reading, if the source is clustered
	Lines     int64         `json:"lines"`             // forwarded since startup, or since the time in Since
	Lag       time.Duration `json:"lag"`               // how long data has been waiting to be forwarded; 0: none is waiting
	Bytes     int64         `json:"bytes"`             // waiting to be forwarded, if known
	Err       string        `json:"error,omitempty"`   // why lines are not read or forwarded
	Skipped   string        `json:"skipped,omitempty"` // why the source is deliberately not read

	Labels    telemetry.Labels `json:"labels,omitzero"`   // of its lines, if they are known
	IsFile    bool             `json:"file,omitempty"`    // Name is a path or a pattern
	IsMissing bool             `json:"missing,omitempty"` // no file has that path, or matches that pattern
}

// LateSource is how long lines may wait to be read before their source is behind.
const LateSource = 10 * time.Second

// States of a Source.
const (
	SourceFailing = "failing" // it cannot be read, or no receiver accepts its lines
	SourceBehind  = "behind"  // lines have been waiting for longer than LateSource
	SourceCurrent = "current" // its lines are forwarded promptly
	SourceClosed  = "closed"  // there is no data to read
)

// SourceStates are all states, the worst first.
var SourceStates = [...]string{SourceFailing, SourceBehind, SourceCurrent, SourceClosed}

// State returns one of SourceStates.
func (s *Source) State() string {
	switch {
	case s.Err != "":
		return SourceFailing
	case s.Lag >= LateSource:
		return SourceBehind
	case s.Open:
		return SourceCurrent
	}
	return SourceClosed
}

// A Loss counts the data that a logs component has dropped since startup, for one reason.
type Loss struct {
	Component string `json:"component"`
	Reason    string `json:"reason"`
	Count     int64  `json:"count"`
	Unit      string `json:"unit,omitempty"`   // of Count; empty: lines
	Wanted    bool   `json:"wanted,omitempty"` // dropped deliberately, by the configuration
}

// Units returns the unit of Count, in the plural.
func (l *Loss) Units() string {
	if l.Unit == "" {
		return "lines"
	}
	return l.Unit
}

// Text describes the reason for the loss.
func (l *Loss) Text() string {
	if stage, ok := strings.CutPrefix(l.Reason, "stage "); ok {
		return "dropped by a stage (" + stage + ")"
	}
	if text, ok := lossDescriptions[l.Reason]; ok {
		return text
	}
	return strings.ReplaceAll(l.Reason, "_", " ")
}

var lossDescriptions = map[string]string{
	"damaged":       "damaged where they are stored",
	"deleted_files": "of deleted files, which were closed unread because they kept too much of the disk",
	"empty_labels":  "without labels",
	"entry":         "rejected because of their content",
	"incomplete":    "incomplete, because a part never arrived",
	"kernel":        "dropped by the kernel, because they came faster than they were read",
	"labels":        "rejected because of their labels",
	"no_message":    "without a message",
	"not_taken":     "not accepted by any receiver before the component stopped",
	"removed":       "removed before they were read to their end",
	"rotated":       "rotated while no node was reading them: lines may be missing",
	"rules":         "dropped by relabeling rules",
	"too_long":      "truncated, because they were too long",
}
