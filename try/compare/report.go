package compare

import (
	"slices"
	"time"
)

// A Report is the result of a comparison.
type Report struct {
	Start    time.Time  `json:"start"`
	End      time.Time  `json:"end"`
	Sections []Section  `json:"sections"`
	LeftOut  []Omission `json:"leftOut"`
	Faults   []string   `json:"faults,omitempty"` // of components, whose data the trial may therefore lack
}

// An Omission is a component that has not run, has had no input, or whose output has not been compared.
type Omission struct {
	Component string `json:"component"`
	Reason    string `json:"reason"`
	Data      string `json:"data,omitempty"` // that is therefore not compared
}

// A Section is the result for one signal.
type Section struct {
	Signal    string   `json:"signal"` // "metrics" or "logs"
	Unit      string   `json:"unit"`   // "series" or "lines"
	Jobs      []Job    `json:"jobs"`
	OtherJobs []string `json:"otherJobs"`       // that the receiver has, and that are not compared
	Notes     []string `json:"notes,omitempty"` // about sampling, and labels that the receiver adds
	Error     string   `json:"error,omitempty"` // why the comparison is incomplete

	UndecidedLogs []string `json:"undecidedLogs,omitempty"` // of which only the receiver has a burst of lines

	IsSampled  bool `json:"sampled,omitempty"`    // the largest jobs are compared in part
	Targets    int  `json:"targets,omitempty"`    // whose health is compared
	HealthOnly int  `json:"healthOnly,omitempty"` // those of them whose other series are outside the sample
}

// A Job counts the compared items of one job of one tenant.
type Job struct {
	Name   string `json:"name"`
	Tenant string `json:"tenant,omitempty"`

	Equal      int `json:"equal"`
	Missing    int `json:"missing"`    // only the receiver has them
	Additional int `json:"additional"` // only divvy would send them
	Changed    int `json:"changed"`    // both have them, with a difference
	Undecided  int `json:"undecided"`  // at an edge of the period or of their target's life

	Differences []Difference `json:"differences,omitempty"` // the largest first
}

// A Difference describes the items of a job that differ in the same way.
type Difference struct {
	Kind     Kind     `json:"kind"`
	Name     string   `json:"name,omitempty"`     // of the metric, label or metadata
	Instance string   `json:"instance,omitempty"` // of a whole target that is missing or additional
	Count    int      `json:"count"`
	Examples []string `json:"examples"`
	Link     string   `json:"link,omitempty"` // for a known difference, such as docs/differences.md#metrics

	IsExpected bool `json:"expected,omitempty"` // it follows from the version of an embedded exporter, and loses nothing
}

// A Kind is a way in which items differ.
type Kind string

// The kinds of differences.
const (
	Missing    Kind = "missing"
	Additional Kind = "additional"
	Label      Kind = "label"
	Value      Kind = "value"
	Metadata   Kind = "metadata"
	Tenant     Kind = "tenant"
	Time       Kind = "time"
	Text       Kind = "text"
)

// A Verdict sums up a Report.
type Verdict string

// The verdicts.
const (
	Equal        Verdict = "equal"
	Different    Verdict = "different"
	Inconclusive Verdict = "inconclusive"
)

// Judge returns the verdict. Data is equal only if the trial was healthy, and each section is complete
// and has compared something. Unlike a short-lived target, a log may have all its lines in one burst, so each
// job of logs needs a decided line.
func (r Report) Judge() Verdict {
	differs := func(s Section) bool { return slices.ContainsFunc(s.Jobs, Job.differs) }
	isUndecided := func(j Job) bool { return j.Equal+j.countUnequal() == 0 }
	isIncomplete := func(s Section) bool {
		hasUndecidedLog := len(s.UndecidedLogs) > 0 || (s.Signal == "logs" && slices.ContainsFunc(s.Jobs, isUndecided))
		return s.Error != "" || s.sumJobs().Equal == 0 || hasUndecidedLog
	}

	switch {
	case slices.ContainsFunc(r.Sections, differs):
		return Different
	case len(r.Sections) == 0, len(r.Faults) > 0, slices.ContainsFunc(r.Sections, isIncomplete):
		return Inconclusive
	}
	return Equal
}

func (r Report) hasUnknownDifference() bool {
	isUnknown := func(d Difference) bool { return d.Link == "" }
	for _, s := range r.Sections {
		for _, j := range s.Jobs {
			if slices.ContainsFunc(j.Differences, isUnknown) {
				return true
			}
		}
	}
	return false
}

func (j Job) differs() bool {
	unexpected := j.countUnequal()
	for _, d := range j.Differences {
		if d.IsExpected {
			unexpected -= d.Count
		}
	}
	return unexpected > 0
}

func (j Job) countUnequal() int { return j.Missing + j.Additional + j.Changed }

func (s Section) sumJobs() (sum Job) {
	for _, j := range s.Jobs {
		sum.Equal += j.Equal
		sum.Missing += j.Missing
		sum.Additional += j.Additional
		sum.Changed += j.Changed
		sum.Undecided += j.Undecided
	}
	return sum
}
