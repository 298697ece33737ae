// Package credentials holds the cluster's secrets and certificates, and decides which of them a node
// uses while their files change. It does no I/O.
//
// The file has the secret for the node's own requests, and further ones that it accepts:
//
//	SECRET
//	accept: SECRET
//
// A secret may span lines. The word none stands for gossip in clear text.
package credentials

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/charset"
)

// A Secret is the text from which keys are derived.
type Secret string

// None is the absence of a secret.
const None Secret = ""

// minBytes is the minimum length of a secret. A shorter one could be guessed.
const minBytes = 16

// A List has the secrets that a node accepts. Its own requests use the first. A List is never empty.
type List []Secret

// misplacedKeyword matches an attempt to add a secret that would change the previous one instead.
var misplacedKeyword = regexp.MustCompile(`(?i)accept\s*:|\n\s*accept[ =]`)

// FindSlip names a part of the secrets that is probably not meant to be one, or returns "". Such a file is
// valid, because a running cluster may have it on all nodes.
func (l List) FindSlip() string {
	for _, secret := range l {
		switch text := string(secret); {
		case charset.Text(text) != text:
			return "a byte-order mark"
		case comment.MatchString(text):
			return "a comment"
		}
	}
	return ""
}

var comment = regexp.MustCompile(`(^|\s)(#|//) |^#.*\n`)

// Parse parses a file. It trims the white space around each secret, which editors add.
func Parse(content []byte) (List, error) {
	var list List
	for part := range strings.SplitSeq("\n"+string(content), "\naccept:") {
		part = strings.TrimSpace(part)
		switch {
		case part == "none":
			list = append(list, None)
		case misplacedKeyword.MatchString(part):
			return nil, errors.New(`has "accept" within a secret; begin a line of its own with exactly "accept:"`)
		case part == "" && strings.Contains(string(content), "accept:"):
			return nil, errors.New(`lacks a secret; write one on the first line, and one after each "accept:"`)
		case len(part) < minBytes:
			return nil, fmt.Errorf("holds %d bytes; a secret needs %d, such as: head -c 32 /dev/urandom | base64",
				len(part), minBytes)
		default:
			list = append(list, Secret(part))
		}
	}

	if slices.Max(list) == None {
		return nil, errors.New(`has no secret; add a line "accept: SECRET"`)
	}
	return list, nil
}

// IsOpen reports whether the list has None.
func (l List) IsOpen() bool { return slices.Contains(l, None) }

const (
	// Propagation is how long a file may take to reach all nodes. Kubernetes updates a mounted Secret within it.
	Propagation = 2 * time.Minute

	// MaxWait limits the wait for peers to accept a new secret. A peer that takes longer may be the one that the
	// change is meant to exclude.
	MaxWait = 5 * time.Minute

	// Overlap is how long a node accepts a removed secret after it has stopped using it. Its peers need a
	// few rounds of their own to find that all nodes have the new one.
	Overlap = 15 * time.Second
)

// A Rotation follows the changes of the file. Nodes read a new file at different times, so a node accepts a new
// secret at once, but sends with it only when all peers accept it:
//
//	file changes ─► sends with the old ── all peers accept, or MaxWait ─► sends with the new ── Overlap ─► rejects the old
type Rotation struct {
	file      List
	changedAt time.Time // of file[0]

	signing    Secret
	previous   Secret // that was signing until switchedAt
	switchedAt time.Time
}

// NewRotation returns the state of a node that starts with this file.
func NewRotation(file List) Rotation { return Rotation{file: file, signing: file[0]} }

// ErrNeedsRestart rejects a change that the gossip cannot follow.
var ErrNeedsRestart = errors.New(`adding, moving or removing "none" takes effect at the next start`)

// SetFile records the current content of the file.
func (r *Rotation) SetFile(file List, now time.Time) error {
	if file.IsOpen() != r.file.IsOpen() || (file[0] == None) != (r.file[0] == None) {
		return ErrNeedsRestart
	}

	if file[0] != r.file[0] {
		r.changedAt = now
	}
	r.file = file
	return nil
}

// Pending returns the secret with which the node should sign, if it does not yet.
func (r *Rotation) Pending() (Secret, bool) { return r.file[0], r.file[0] != r.signing }

// Deadline returns when the node sends with the pending secret at the latest, and whether all peers should have it
// by now.
func (r *Rotation) Deadline(now time.Time) (_ time.Time, isLate bool) {
	return r.changedAt.Add(MaxWait), now.Sub(r.changedAt) > Propagation
}

// TrySwitch begins to send with the pending secret if the wait is over.
func (r *Rotation) TrySwitch(isAcceptedByAll bool, now time.Time) {
	if !isAcceptedByAll && now.Sub(r.changedAt) < MaxWait {
		return
	}

	r.previous = r.signing
	r.signing = r.file[0]
	r.switchedAt = now
}

// InUse returns the secrets that the node uses at this time.
func (r *Rotation) InUse(now time.Time) List {
	accepted := slices.Clone(r.file)
	if now.Before(r.switchedAt.Add(Overlap)) {
		accepted = append(accepted, r.previous)
	}

	list := List{r.signing}
	for _, s := range accepted {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}
