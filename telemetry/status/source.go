package status

import (
	"strings"
	"time"
)

// A Source is something that a component reads lines from: a file, a container, a
// journal, an address at which others send them.
type Source struct {
	Component string        `json:"component"`
	Name      string        `json:"name"`              // path of the file, name of the container, address
	Open      bool          `json:"open"`              // lines can come
	Since     time.Time     `json:"since,omitzero"`    // when this node began to read it, if nodes share it
	Lines     int64         `json:"lines"`             // that were passed on since the start, or since then
	Lag       time.Duration `json:"lag"`               // for how long something has been waiting to be passed on; 0: nothing is
	Bytes     int64         `json:"bytes"`             // that wait, as far as that is known
	Err       string        `json:"error,omitempty"`   // why lines are not read, or not passed on
	Skipped   string        `json:"skipped,omitempty"` // why it is left alone on purpose
}

// LateSource is how long lines may wait to be read before their source is behind.
const LateSource = 10 * time.Second

// States of a Source.
const (
	SourceFailing = "failing" // it cannot be read, or nobody takes its lines
	SourceBehind  = "behind"  // lines have been waiting for longer than LateSource
	SourceCurrent = "current" // what was written is passed on
	SourceClosed  = "closed"  // there is nothing to read
)

// SourceStates are all states, the worst first.
var SourceStates = [...]string{SourceFailing, SourceBehind, SourceCurrent, SourceClosed}

// State returns in which state s is.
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

// A Loss is what a component of logs has not passed on since the start.
type Loss struct {
	Component string `json:"component"`
	Reason    string `json:"reason"`
	Count     int64  `json:"count"`
	Unit      string `json:"unit,omitempty"`   // what is counted; empty: lines
	Wanted    bool   `json:"wanted,omitempty"` // the configuration says so
}

// Units returns the name of what is counted, in the plural.
func (l *Loss) Units() string {
	if l.Unit == "" {
		return "lines"
	}
	return l.Unit
}

// Text says in words why.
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
	"entry":         "refused for what they hold",
	"incomplete":    "of which a part never came",
	"kernel":        "dropped by the kernel, because they came faster than they were read",
	"labels":        "refused for their labels",
	"no_message":    "without a message",
	"not_taken":     "taken by no receiver before the component stopped",
	"removed":       "removed before they were read to their end",
	"rotated":       "rotated while nobody followed them: lines may be missing",
	"rules":         "dropped by relabeling rules",
	"too_long":      "cut, because they were too long",
}
