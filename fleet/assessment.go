package fleet

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// A State sums up a Status in one word. The zero value is unknown, so that only Assess can call a fleet well.
type State uint8

// Values of State.
const (
	StateUnknown State = iota // no problem was found, but a part of the fleet was not examined
	StateWell                 // all nodes, targets and endpoints were examined, and have no problem
	StateFaulty               // there are problems
)

var stateNames = []string{StateUnknown: "unknown", StateWell: "well", StateFaulty: "faulty"}

// MarshalText implements encoding.TextMarshaler.
func (s State) MarshalText() ([]byte, error) { return []byte(stateNames[s]), nil }

// UnmarshalText implements encoding.TextUnmarshaler. The state of a newer build is unknown.
func (s *State) UnmarshalText(text []byte) error {
	*s = State(max(slices.Index(stateNames, string(text)), 0))
	return nil
}

// An Assessment says whether a fleet is well, and which of its parts that statement does not cover.
type Assessment struct {
	State      State    `json:"state"`
	Unexamined []string `json:"unexamined,omitempty"` // one sentence each; it omits the parts that are problems
}

// Assess returns the assessment of a status that has been judged. It also serves for the status of a release
// that reports none.
func (f *Status) Assess() Assessment {
	a := Assessment{Unexamined: slices.Concat(
		f.listUnexaminedNodes(),
		f.listUnexaminedHosts(),
		f.listUncomparedTargets(),
		f.listUnscrapedJobs(),
		f.listAppsInGrace(),
		f.listUntriedEndpoints(),
	)}

	switch {
	case len(f.Problems) > 0, f.Agents != nil && len(f.Agents.Problems) > 0:
		a.State = StateFaulty
	case len(a.Unexamined) == 0:
		a.State = StateWell
	}
	return a
}

func (f *Status) listUnexaminedNodes() (reasons []string) {
	if len(f.Nodes) == 0 {
		return []string{"no node has reported"}
	}

	var foreign, silent, unconfigured []string
	for _, s := range f.Silent {
		isListed := slices.ContainsFunc(f.Problems, func(p Problem) bool { return p.Endpoint == s.Name })
		switch {
		case s.IsForeign:
			foreign = append(foreign, s.Name)
		case !isListed && !f.isRemoved(s.Name):
			silent = append(silent, s.Name)
		}
	}
	for i := range f.Nodes {
		if c := f.Nodes[i].Config; c.Hash == "" && c.Err == "" {
			unconfigured = append(unconfigured, f.Nodes[i].Name)
		}
	}

	return slices.Concat(
		describeNames("other software, which reports nothing, runs on %s", foreign),
		describeNames("there is no answer from %s", silent),
		describeNames("no configuration is loaded yet on %s", unconfigured),
	)
}

// describeNames returns a sentence about the names, or none if there are none.
func describeNames(format string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf(format, humanize.List(names))}
}

// listUncomparedTargets returns the reasons why it is not known whether each shared target has one owner.
func (f *Status) listUncomparedTargets() []string {
	digests := map[string][]Digest{}
	for i := range f.Nodes {
		for _, d := range f.Nodes[i].Targets {
			if d.Clustered {
				digests[d.Component] = append(digests[d.Component], d)
			}
		}
	}

	var uncompared, differing []string
	for _, id := range slices.Sorted(maps.Keys(digests)) {
		i := slices.IndexFunc(f.Coverage, func(c Coverage) bool { return c.Component == id })
		hasTargets := slices.ContainsFunc(digests[id], func(d Digest) bool { return d.Count > 0 })

		switch {
		case !hasTargets || f.hasCoverageProblem(id):
		case i < 0 || f.Coverage[i].Targets == 0:
			uncompared = append(uncompared, id)
		case f.Coverage[i].Unowned > 0 || f.haveDiverged(digests[id]):
			differing = append(differing, id)
		}
	}

	return slices.Concat(
		describeNames("the nodes have not compared the targets of %s yet", uncompared),
		describeNames("the nodes have different targets in %s, so some may not be scraped", differing),
	)
}

func (f *Status) hasCoverageProblem(id string) bool {
	faults := codes{condition.TargetsUnowned, condition.TargetsMultiplyOwned, condition.TargetsDiffer}
	return slices.ContainsFunc(f.Problems, func(p Problem) bool {
		return p.Code == condition.ClusterTooSmall || (p.Component == id && slices.Contains(faults, p.Code))
	})
}

// haveDiverged reports whether the digests of a component differ by more than the usual lag of discovery. The
// comparison of the targets themselves takes a scrape interval.
func (f *Status) haveDiverged(digests []Digest) bool {
	var changed time.Time
	differs := len(digests) < len(f.Nodes) && isRollingOut(f) // some nodes lack the component
	for _, d := range digests {
		differs = differs || (!d.IsPartial && d.Hash != digests[0].Hash)
		if d.Changed.After(changed) {
			changed = d.Changed
		}
	}
	return differs && (isRollingOut(f) || f.At.Sub(changed) >= discoveryLag)
}

// listUnscrapedJobs names the jobs of which no target has a result. A new target of a known job does not count,
// because a large fleet always has some.
func (f *Status) listUnscrapedJobs() []string {
	hasResult := map[string]bool{}
	for _, j := range f.ListJobs() {
		if !j.IsLog {
			hasResult[j.Name] = hasResult[j.Name] || j.Up+j.Down > 0
		}
	}

	maps.DeleteFunc(hasResult, func(_ string, has bool) bool { return has })
	return describeNames("the current owners have not scraped job %s yet", slices.Sorted(maps.Keys(hasResult)))
}

// listUntriedEndpoints names the endpoints that have accepted nothing from any node.
func (f *Status) listUntriedEndpoints() (reasons []string) {
	type endpointKey struct{ component, name string }
	isKnown := map[endpointKey]bool{}
	for i := range f.Nodes {
		for _, e := range f.Nodes[i].Queues {
			isListed := slices.ContainsFunc(f.Problems, func(p Problem) bool { return p.isAbout(e) })
			if e.Sent > 0 || isListed {
				isKnown[endpointKey{e.Component, e.Name}] = true
			}
		}
	}

	for i := range f.Nodes {
		for _, e := range f.Nodes[i].Queues {
			if key := (endpointKey{e.Component, e.Name}); !isKnown[key] {
				isKnown[key] = true
				reasons = append(reasons, fmt.Sprintf("%s has delivered nothing to %s yet", e.Component, e.URL))
			}
		}
	}
	return reasons
}
