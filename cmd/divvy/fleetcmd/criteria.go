package fleetcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/statusdiff"
)

// criteria are the requirements of divvy fleet status for a fleet. With the zero value, any problem
// fails.
type criteria struct {
	baseline *fleet.Status  // nil: all problems are new
	lowest   fleet.Severity // that fails; empty: a warning
	config   string         // start of the hash that all nodes must run
	removed  []string       // jobs and components that may vanish
	unknown  []string       // parts whose data is not awaited
	settle   time.Duration  // for which each node must have served with its configuration
}

// A judgement divides the problems and notes of a fleet by the criteria.
type judgement struct {
	failing []fleet.Problem
	minor   []fleet.Problem // new, but below the lowest severity
	known   []fleet.Problem // from the baseline
	pending []string        // components whose rates cannot be compared with it yet
}

// judge returns the judgement of a status.
func (c criteria) judge(f fleet.Status) (j judgement) {
	f.Problems = listProblems(f)
	result := statusdiff.Result{New: slices.Concat(f.Problems, f.NoteDetails)}
	if c.baseline != nil {
		result = statusdiff.Compare(c.baseline, &f, c.removed...)
	}

	j.known = result.Known
	j.pending = result.Pending
	for _, p := range result.New {
		if statusdiff.IsAtLeast(p.Severity, cmp.Or(c.lowest, fleet.SeverityWarning)) {
			j.failing = append(j.failing, p)
		} else {
			j.minor = append(j.minor, p)
		}
	}
	return j
}

// tolerates reports whether a matching problem is listed, and does not fail.
func (j judgement) tolerates(matches func(fleet.Problem) bool) bool {
	return slices.ContainsFunc(omitNotes(slices.Concat(j.known, j.minor)), matches)
}

func omitNotes(list []fleet.Problem) []fleet.Problem {
	return slices.DeleteFunc(slices.Clone(list), func(p fleet.Problem) bool { return p.Severity == fleet.SeverityNote })
}

// criteriaFlags are the flags from which criteria are loaded.
type criteriaFlags struct {
	baseline, failOn, config string
	removed, unknown         []string
	settle                   time.Duration
}

// loadCriteria checks the flags and reads the files that they name.
func (s *session) loadCriteria(flags criteriaFlags, stdin io.Reader) (c criteria, err error) {
	c.settle = flags.settle
	c.removed = flags.removed
	c.unknown = flags.unknown
	c.lowest, err = statusdiff.ParseSeverity(flags.failOn)
	if err != nil {
		return c, fmt.Errorf("--fail-on %q: %w", flags.failOn, err)
	}

	c.config, err = s.resolveConfigHash(flags.config)
	if err != nil {
		return c, fmt.Errorf("--expect-config %s is neither a hash of at least 8 digits nor a configuration: %w", flags.config, err)
	}
	if flags.baseline == "" {
		return c, nil
	}

	c.baseline, err = readBaseline(flags.baseline, stdin)
	if err != nil {
		return c, fmt.Errorf("--baseline %s: %w; before the change, run divvy fleet status --json > before.json", flags.baseline, err)
	}
	return c, nil
}

var configHash = regexp.MustCompile(`^[0-9a-f]{8,64}$`)

// resolveConfigHash returns the hash for the value of --expect-config.
func (s *session) resolveConfigHash(value string) (string, error) {
	switch {
	case value == "" || configHash.MatchString(value):
		return value, nil
	case s.HashConfig == nil:
		return "", errors.ErrUnsupported
	}
	return s.HashConfig(value)
}

// readBaseline reads a file, or stdin if the path is "-".
func readBaseline(path string, stdin io.Reader) (*fleet.Status, error) {
	read := func() ([]byte, error) { return os.ReadFile(path) }
	if path == "-" {
		read = func() ([]byte, error) { return io.ReadAll(stdin) }
	}

	data, err := read()
	if err != nil {
		return nil, err
	}
	if len(data) == 0 && path == "-" {
		return nil, errors.New("standard input is empty (kubectl exec needs -i)")
	}
	return statusdiff.Parse(data)
}

// describeBlindSpot returns the part of a fleet that cannot be compared with the baseline, or "".
func (c criteria) describeBlindSpot(f fleet.Status) string {
	if c.baseline == nil {
		return ""
	}

	isRejection := func(p fleet.Problem) bool { return p.Code == condition.ReceiverRejects }
	uncompared := statusdiff.ListUncompared(c.baseline)
	switch {
	case c.baseline.Cluster != f.Cluster:
		return fmt.Sprintf("the baseline is of the cluster %q, and this is %q", c.baseline.Cluster, f.Cluster)
	case f.Agents != nil && !c.hasAgentBaseline():
		return "the baseline lacks the agents, so all their problems count as new, and their rates are not compared"
	case !statusdiff.HasRates(c.baseline):
		return "rates are not compared, because the baseline has a node of version 0.4.0 or older"
	case c.baseline.ListJobs() == nil:
		return "jobs are not compared, because the baseline has a node of version 0.5.0"
	case slices.ContainsFunc(c.baseline.Problems, isRejection):
		return "a receiver rejected data before the change; it names one error of each request, so others may go unnoticed"
	case len(uncompared) > 0:
		return "the baseline has no steady rate for " + humanize.List(uncompared) + ", so a change of their volume may go unnoticed"
	}
	return ""
}
