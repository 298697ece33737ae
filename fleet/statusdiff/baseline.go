// Package statusdiff judges a change by comparing the status of a fleet with its status before. It finds
// the problems that are new or worse, the jobs that have vanished, and the components whose volume has
// collapsed or multiplied.
//
// A restart erases the history of a node, so the comparison uses nothing but the two statuses.
package statusdiff

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
)

// Parse decodes the output of divvy fleet status --json, of any version.
func Parse(data []byte) (*fleet.Status, error) {
	data = charset.Text(data) // Windows PowerShell redirects output as UTF-16
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, errors.New("it is empty")
	}

	var f fleet.Status
	err := json.Unmarshal(data, &f)
	if !json.Valid(data) {
		return nil, fmt.Errorf("it is not JSON: %w", err)
	}
	if err != nil || len(f.Nodes) == 0 || f.Verdict == nil {
		return nil, errors.New("it is not the status of a fleet")
	}
	return &f, nil
}

// A Result divides the problems and notes of a fleet.
type Result struct {
	New   []fleet.Problem // or worse than before
	Known []fleet.Problem

	Pending []string // components whose rates cannot be judged yet
}

// Compare judges the status after a change. removed has the jobs and components that it should remove.
func Compare(before, after *fleet.Status, removed ...string) (r Result) {
	if len(after.Nodes) == 0 { // the request has failed
		return r
	}

	c := newComparison(before, after)
	c.removed = removed
	for _, p := range slices.Concat(after.Problems, after.NoteDetails) {
		if c.isKnown(p) || c.isIntendedStop(p) {
			r.Known = append(r.Known, p)
		} else {
			r.New = append(r.New, c.addFormerCount(p))
		}
	}

	ofVolume, pending := c.listVolumeProblems()
	r.Pending = append(pending, listSettling(after)...)
	for _, p := range ofVolume {
		isExplained := slices.ContainsFunc(r.New, func(other fleet.Problem) bool {
			return other.Component == p.Component && IsAtLeast(other.Severity, p.Severity)
		})
		if isExplained {
			continue
		}

		isSame := func(other fleet.Problem) bool { return other.Component == p.Component && other.Code == p.Code }
		r.New = append(slices.DeleteFunc(r.New, isSame), p)
	}

	lost, unscraped := c.listLostJobs()
	r.Pending = append(r.Pending, unscraped...)
	for _, p := range lost {
		isDown := func(other fleet.Problem) bool {
			isSameJob := other.Job == p.Job || (p.App != "" && other.App == p.App)
			return other.Code == condition.TargetsDown && isSameJob
		}
		if !slices.ContainsFunc(r.New, isDown) {
			r.New = append(r.New, p)
		}
	}

	SortBySeverity(r.New)
	return r
}

// SortBySeverity puts the worst problems first, and otherwise keeps their order.
func SortBySeverity(list []fleet.Problem) {
	slices.SortStableFunc(list, func(a, b fleet.Problem) int { return rank(b.Severity) - rank(a.Severity) })
}

// severities is in ascending order.
var severities = []fleet.Severity{fleet.SeverityNote, fleet.SeverityWarning, fleet.SeverityDelayed, fleet.SeverityLost}

// ParseSeverity returns the severity with the given name.
func ParseSeverity(name string) (fleet.Severity, error) {
	if s := fleet.Severity(name); slices.Contains(severities, s) {
		return s, nil
	}
	return "", errors.New("use note, warning, delayed or lost")
}

// rank orders severities. A problem of an older build has none, and may be a loss.
func rank(s fleet.Severity) int {
	if i := slices.Index(severities, s); i >= 0 {
		return i
	}
	return len(severities) - 1
}

// IsAtLeast reports whether s is as severe as lowest, or worse.
func IsAtLeast(s, lowest fleet.Severity) bool { return rank(s) >= rank(lowest) }
