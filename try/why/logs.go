package why

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// quietAfter is the time without a write after which a file is quiet.
const quietAfter = time.Minute

// followLogs follows a line from each log that the query names.
func (s *search) followLogs(ctx context.Context) {
	name := strings.TrimPrefix(s.query.Text, "./")
	hasExactName := slices.ContainsFunc(s.Logs, func(l status.Source) bool { return l.Name == name })
	mayBePart := len(s.wanted) == 0 && !hasExactName && !filepath.IsAbs(name)

	for _, l := range s.Logs {
		isNamed := l.Name == name || (mayBePart && strings.Contains(l.Name, name))
		isSelected := s.maySelect(l.Labels)
		isFailingParent := l.Err != "" && strings.HasPrefix(name, l.Name+"/")
		if !isNamed && !isSelected && !isFailingParent {
			continue
		}

		s.report.Matching++
		s.report.HasUnshared = s.report.HasUnshared || l.Since.IsZero()
		if s.report.Examined < s.query.Limit {
			s.report.Examined++
			s.followLog(ctx, l)
		}
	}
}

// maySelect reports whether a log has some labels of the query. Stages and writers may add the others.
func (s *search) maySelect(lset labels.Labels) bool {
	isPresent := func(m *labels.Matcher) bool { return lset.Has(m.Name) }
	isOfMetric := func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel }
	return s.mayMatch(lset) && slices.ContainsFunc(s.wanted, isPresent) && !slices.ContainsFunc(s.wanted, isOfMetric)
}

func (s *search) followLog(ctx context.Context, l status.Source) {
	at := s.at(explain.Source, l.Component)
	if l.IsMissing && l.Err == "" {
		s.end(explain.NotFound, newItem(l.Labels, explain.SimilarInput).with(at, "%s: %s", l.Name, l.Skipped))
		return
	}

	i := newItem(l.Labels, explain.SameItem).with(explain.Step{Stage: explain.Discovery}, "found %s %s", l.Name, formatLabels(l.Labels))
	i.line = s.query.Line
	i.isUncertain = l.Labels.IsEmpty()
	if reason := cmp.Or(l.Err, l.Skipped); reason != "" {
		s.end(explain.Unreadable, i.with(at, "it is not read: %s", reason))
		return
	}

	progress := humanize.CountOf(int(l.Lines), "line") + " read"
	isQuiet := l.Lines == 0
	if info, err := os.Stat(l.Name); l.IsFile && err == nil {
		idle := time.Since(info.ModTime()).Round(time.Second)
		progress += fmt.Sprintf(", last written %s ago", idle)
		isQuiet = isQuiet || idle >= quietAfter
	}

	c, _ := s.Pipeline.Component(l.Component)
	if fromEnd := rules.Field(c.Arguments, "tail_from_end"); fromEnd.IsValid() && fromEnd.Bool() {
		progress += "; tail_from_end has skipped the lines from before the first start"
	}

	switch {
	case l.State() == status.SourceBehind:
		i.Outcome = explain.Waiting
		progress += fmt.Sprintf("; reading is %s behind, or the last line has no newline yet", l.Lag.Round(time.Second))
	case isQuiet:
		i.Outcome = explain.Quiet
		progress = "the log is quiet: " + progress
	}

	i = i.with(at, "%s", progress)
	if i.isUncertain {
		i = i.withGap(at, "the labels of its lines are not known")
	}
	s.forward(ctx, i, l.Component)
}

// maxParts is the number of lines that are followed after a stage has split one.
const maxParts = 10

// processLine passes the line through a new instance of a component.
func (s *search) processLine(ctx context.Context, i item, id string) {
	state, _ := s.Pipeline.Component(id)
	c := pipeline.Evaluated{ID: id, Kind: s.Pipeline.FindKind(id), Arguments: state.Arguments}

	line := sandbox.Line{Labels: i.labels, Meta: i.meta, Text: cmp.Or(i.line, "-")} // rules need no text
	if !i.time.IsZero() {
		line.Time = i.time.UnixNano()
	}
	result, err := sandbox.ProcessLine(ctx, c, line)
	if err != nil {
		s.end(explain.Unknown, i.withGap(s.at(explain.Processing, id), "it cannot be tried: %s", err))
		return
	}

	i, dropper, isKnown := s.addStages(i, id, result)
	at := s.at(explain.Processing, id, parseStepName(dropper)...)
	switch {
	case !isKnown:
		s.end(explain.Unknown, i)
		return
	case len(result.Output) == 0:
		s.end(explain.Dropped, i.with(at, "%s drops the line", cmp.Or(dropper, "it")))
	case dropper != "":
		s.end(explain.Dropped, i.with(at, "%s drops a part of the line", dropper))
	}

	at = s.at(explain.Processing, id)
	if len(result.Output) > maxParts {
		i = i.withGap(at, "it becomes %d lines, of which %d are followed", len(result.Output), maxParts)
	}
	for _, out := range result.Output[:min(len(result.Output), maxParts)] {
		s.forward(ctx, i.withLine(out).with(at, "passes"), id)
	}
}

// withLine returns the item as a component has forwarded it.
func (i item) withLine(out sandbox.Line) item {
	i.labels = out.Labels
	i.meta = out.Meta
	if i.line != "" {
		i.line = out.Text
	}

	i.time = time.Time{}
	if out.Time != 0 {
		i.time = time.Unix(0, out.Time)
	}
	return i
}

// addStages adds a step for each notable stage, and returns the stage or rule that has dropped the line, if any.
// isKnown is false if the fate of the line depends on other lines, or on chance.
func (s *search) addStages(i item, id string, result sandbox.LineResult) (_ item, dropper string, isKnown bool) {
	for _, step := range result.Steps {
		at := s.at(explain.Processing, id, parseStepName(step.Step)...)
		isJoiner := strings.HasSuffix(step.Step, "(multiline)")
		isHeld := step.Step == result.HeldBy

		switch {
		case step.Counts.In() == 0:
		case isJoiner && isHeld:
			i = i.with(at, "%s begins an entry with the line; it is tried without the lines that follow", step.Step)
		case isJoiner:
			return i.withGap(at, "%s joins the line to an earlier one; ask for the first line of that entry", step.Step), "", false
		case isHeld:
			return i.withGap(at, "%s joins the line to later ones; give the whole line", step.Step), "", false
		case dropsByChance.MatchString(step.Step):
			i = i.withGap(at, "%s drops some lines, whatever their text", step.Step)
			if step.Counts.Dropped > 0 {
				return i, "", false
			}
		case step.Counts.Errors > 0:
			i = i.with(at, "%s fails: %s", step.Step, step.Last.Error)
		}

		if step.Counts.Dropped > 0 { // a nested stage comes after its parent
			dropper = step.Step
		}
	}
	return i, dropper, true
}

var dropsByChance = regexp.MustCompile(`^stage .*\b(sampling|limit)\)$`)

// parseStepName returns the block of an account such as "stage 4.2 (drop)" or "rule 1 (keep job)".
func parseStepName(step string) (blocks []graph.BlockIndex) {
	name, rest, _ := strings.Cut(step, " ")
	numbers, _, _ := strings.Cut(rest, " ")
	for number := range strings.SplitSeq(numbers, ".") {
		if n, err := strconv.Atoi(number); err == nil {
			blocks = append(blocks, graph.BlockIndex{Name: name, Index: n - 1})
		}
	}
	return blocks
}
