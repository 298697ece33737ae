package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

const (
	// changeFactor finds a tenfold change in spite of the error of a measurement.
	changeFactor = 8

	// outlierFactor is beyond the noise of a steady job.
	outlierFactor = 1.5

	// minVolume is in series, or lines per second. A quiet log multiplies with every stack trace.
	minVolume = 10

	// minMissingLines is how many lines a log must have failed to write, so that chance does not explain it.
	minMissingLines = 20

	// The usual volume is a mean of about the last hour. A log needs several samples, because one may be a burst.
	maxSamples    = int(time.Hour / roundInterval)
	minLogSamples = 2

	// minAge is how long a new job must have existed. A batch job comes and goes, and a new one starts slowly.
	minAge = 5 * time.Minute

	// A change must be in two samples, and last for a multiple of the longest one from which the job has recently
	// recovered by itself. Such a pause is forgotten after an hour, or a multiple of its length.
	minChangeSpan   = roundInterval * 2 / 3
	pausesPerChange = 2
	pausesPerMemory = 4

	// noteSpan is how long a change is reported.
	noteSpan = time.Hour

	// causeSpan is how long a reload or a change of the cluster may take to affect a job.
	causeSpan = 2 * time.Minute

	// A job that is gone is remembered for jobRetention, to recognise one that runs daily.
	jobRetention = 25 * time.Hour
	maxJobs      = 2000
	maxNameBytes = 200
)

// A change is how a job differs from its usual state. The values are those of fleet.Problem.Reason.
type change string

const (
	unknown    change = ""
	unchanged  change = "unchanged"
	vanished   change = "vanished"
	quiet      change = "quiet"
	multiplied change = "multiplied"
)

// A jobWatch holds the usual volume of each job, and its current change. It is immutable.
type jobWatch struct {
	From time.Time  `json:"from,omitzero"` // of the first complete sample
	At   time.Time  `json:"at,omitzero"`   // of the last one
	Jobs []jobState `json:"states"`
}

// A jobState is what a jobWatch knows about one job.
type jobState struct {
	jobKey
	Appeared time.Time `json:"appeared,omitzero"` // zero: before the watch began
	Seen     time.Time `json:"seen"`              // when it was last as usual
	Inputs   int       `json:"inputs"`            // at that time, like Holder
	Holder   string    `json:"holder,omitempty"`  // see sample.holders
	Usual    float64   `json:"usual"`
	Samples  int       `json:"samples"` // from which Usual is derived

	Pause    time.Duration `json:"pause,omitempty"`
	PauseEnd time.Time     `json:"pauseEnd,omitzero"`

	Change change    `json:"change,omitempty"`
	Since  time.Time `json:"since,omitzero"` // of the first sample with a change
	Noted  time.Time `json:"noted,omitzero"` // when it had lasted long enough
	Note   string    `json:"note,omitempty"`
	Cause  string    `json:"cause,omitempty"` // the end of Note; see describeCause
}

// supersedes reports whether w is a better basis than other. A node that has started without a disk
// has the latest sample, but its peers know more.
func (w jobWatch) supersedes(other jobWatch, now time.Time) bool {
	switch {
	case w.At.IsZero() || w.At.Sub(now) > maxRoundGap:
		return false
	case w.From.Equal(other.From) || w.At.Sub(other.At).Abs() > recentSpan:
		return w.At.After(other.At)
	}
	return w.From.Before(other.From)
}

// observe returns w after a sample, and an event for each new note. events has the possible causes.
func (w jobWatch) observe(s sample, events []fleet.Event) (_ jobWatch, noted []fleet.Event) {
	if !s.isComplete {
		return w, nil
	}
	if w.At.IsZero() || w.At.Sub(s.at) > maxRoundGap { // the clock was set back
		w = jobWatch{From: s.at}
	}

	states := map[jobKey]jobState{}
	for key := range s.jobs {
		j := jobState{jobKey: key, Seen: s.at}
		if s.at.Sub(w.From) > settleTime {
			j.Appeared = s.at
		}
		states[key] = j
	}
	for _, j := range w.Jobs {
		states[j.jobKey] = j
	}

	for key, j := range states {
		j.observe(s)
		if j.isDue(s) {
			j.Noted = s.at
			j.Cause = describeCause(events, j.Seen.Add(-causeSpan), j.Since)
			j.Note = j.describeChange(s.jobs[key]) + j.Cause
			noted = append(noted, fleet.Event{At: j.Since, Kind: fleet.EventNote, Text: j.Note, Moved: -1})
		}

		states[key] = j
		if s.at.Sub(j.Seen) > jobRetention || len(j.Name) > maxNameBytes {
			delete(states, key)
		}
	}

	list := slices.SortedFunc(maps.Values(states), func(a, b jobState) int {
		return cmp.Or(b.Seen.Compare(a.Seen), a.Appeared.Compare(b.Appeared), cmp.Compare(a.Name, b.Name))
	})
	return jobWatch{From: w.From, At: s.at, Jobs: list[:min(len(list), maxJobs)]}, noted
}

// observe updates j from a complete sample.
func (j *jobState) observe(s sample) {
	c := s.jobs[j.jobKey]
	found := j.findChange(c)
	hasExpired := !j.Since.IsZero() && s.at.Sub(j.Since) > j.findChangeSpan()+noteSpan
	isNewLevel := c.Volume > 0 && (hasExpired || !j.isEstablished())

	switch {
	case found == unchanged:
		j.acceptSample(s)
	case found == unknown && j.Change != vanished && !j.Since.IsZero():
		// The change is neither confirmed nor refuted.
	case found == unknown:
		j.acceptInputs(s)
	case !j.isCoveredBy(s):
	case isNewLevel:
		j.Samples = 0
		j.Since = time.Time{}
		j.acceptSample(s)
	case found != j.Change:
		j.Change = found
		j.Since = s.at
		j.Noted = time.Time{}
	}
}

// isCoveredBy reports whether no move, restart or absent node can have changed the job in a sample.
func (j *jobState) isCoveredBy(s sample) bool {
	return s.isSettled && (j.Holder == "" || slices.Contains(s.nodes, j.Holder))
}

// findChange compares the counts of a job with its usual volume.
func (j *jobState) findChange(c jobCount) change {
	// A target that has moved has no volume until its next scrape. Targets that are down are a problem already.
	isMeasured := c.Measured+c.Down == c.Inputs && c.Measured > c.Down
	switch {
	case c.Inputs == 0:
		return vanished
	case j.Usual > 0 && c.Volume >= max(j.Usual*changeFactor, minVolume):
		return multiplied
	case !isMeasured:
		return unknown
	case j.Usual > 0 && c.Volume*changeFactor <= j.Usual:
		return quiet
	}
	return unchanged
}

// acceptSample makes a sample part of the usual volume.
func (j *jobState) acceptSample(s sample) {
	volume := s.jobs[j.jobKey].Volume
	if wasIdle := j.Usual == 0 && j.Samples > 0; wasIdle && volume > 0 { // it is like a new job
		j.Appeared = s.at
		j.Samples = 0
	}

	j.Samples = min(j.Samples+1, maxSamples)
	weight := 1 / float64(j.Samples)

	// A change arrives over a scrape interval, and its first samples must not become a short history's mean.
	isOutlier := volume > outlierFactor*j.Usual || volume < j.Usual/outlierFactor
	if isOutlier && j.Samples > minLogSamples {
		weight = 1 / float64(maxSamples)
	}

	j.Usual += weight * (volume - j.Usual)
	j.acceptInputs(s)
}

// acceptInputs records that the job exists, and ends its change.
func (j *jobState) acceptInputs(s sample) {
	if s.at.Sub(j.PauseEnd) > max(noteSpan, pausesPerMemory*j.Pause) {
		j.Pause = 0
	}
	if hasRecoveredByItself := !j.Since.IsZero() && j.Cause == ""; hasRecoveredByItself {
		j.Pause = max(j.Pause, s.at.Sub(j.Since))
		j.PauseEnd = s.at
	}

	j.Seen = s.at
	j.Inputs = s.jobs[j.jobKey].Inputs
	j.Holder = s.holders[j.jobKey]
	j.Change = unknown
	j.Since = time.Time{}
	j.Noted = time.Time{}
	j.Note = ""
	j.Cause = ""
}

// isEstablished reports whether the job was as usual for long enough to be judged.
func (j *jobState) isEstablished() bool {
	return j.Seen.Sub(j.Appeared) >= minAge && (!j.IsLog || j.Samples >= minLogSamples)
}

// findChangeSpan returns how long a change must last to be reported.
func (j *jobState) findChangeSpan() time.Duration { return max(minChangeSpan, pausesPerChange*j.Pause) }

// isDue reports whether the sample confirms a change that has no note yet.
func (j *jobState) isDue(s sample) bool {
	isConfirmed := j.isCoveredBy(s) && j.findChange(s.jobs[j.jobKey]) == j.Change
	isPending := j.Change != unknown && j.Noted.IsZero()
	if !isPending || !isConfirmed || !j.isEstablished() {
		return false
	}

	mayBeChance := j.IsLog && j.Change == quiet && j.Usual*s.at.Sub(j.Seen).Seconds() < minMissingLines
	return !mayBeChance && s.at.Sub(j.Since) >= j.findChangeSpan()
}

// describeChange returns the change as a sentence, given the current counts.
func (j *jobState) describeChange(c jobCount) string {
	input := "target"
	unit := "series"
	if j.IsLog {
		input = "log"
		unit = "lines/s"
	}

	at := humanize.TimeInUTC(j.Since)
	if j.Change == vanished {
		return fmt.Sprintf("job %s has vanished, as first seen at %s: it last had %s", j.Name, at, humanize.CountOf(j.Inputs, input))
	}

	verb := "multiplied"
	if j.Change == quiet {
		verb = "gone quiet"
	}
	return fmt.Sprintf("job %s has %s, as first seen at %s: from %s to %s %s", j.Name, verb, at, humanize.Short(j.Usual), humanize.Short(c.Volume), unit)
}

// causeVerbs has the kinds of events that may change a job.
var causeVerbs = map[string]string{
	fleet.EventReloaded: "reloaded its configuration",
	fleet.EventStarted:  "started",
	fleet.EventJoined:   "joined",
	fleet.EventReturned: "came back",
	fleet.EventLeft:     "left",
	fleet.EventDied:     "died",
	fleet.EventFenced:   "withdrew",
	fleet.EventAside:    "stepped aside",
}

// describeCause returns a clause about the latest change of the fleet between two times, or "".
func describeCause(events []fleet.Event, from, to time.Time) string {
	for _, e := range slices.Backward(events) {
		if verb := causeVerbs[e.Kind]; verb != "" && e.At.After(from) && !e.At.After(to) {
			return fmt.Sprintf("; before that, %s %s at %s", e.Node, verb, humanize.TimeInUTC(e.At))
		}
	}
	return ""
}

// listNotes returns the changes that have not expired.
func (w jobWatch) listNotes(now time.Time) (list []fleet.Problem) {
	for _, j := range w.Jobs {
		if now.Sub(j.Noted) < noteSpan {
			p := fleet.Problem{Code: condition.JobChanged, Job: j.Name, Reason: string(j.Change), Since: j.Since, Text: j.Note, Cause: j.Note}
			list = append(list, fleet.ApplyRule(p))
		}
	}
	return list
}
