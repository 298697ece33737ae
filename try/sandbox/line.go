package sandbox

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline"
)

// A LineResult is the effect of a component on a line that is its only input.
type LineResult struct {
	Output []Line               // Time is 0 where it is that of the run
	Steps  []accounting.Account // of the stages or rules
	HeldBy string               // the step that has waited for further lines, if any
}

// ProcessLine passes a line through a new instance of a component, whose receivers are replaced. A line
// without a time gets that of the run.
func ProcessLine(ctx context.Context, c pipeline.Evaluated, line Line) (result LineResult, err error) {
	r := new(Config).newRun("")
	listSteps := func() []accounting.Account {
		return r.started[0].env.Flow.Ledger().Report(c.ID, accounting.Query{Component: c.ID}, time.Now()).Steps
	}

	// The component releases the line when it stops.
	r.afterLine = func() {
		for _, step := range listSteps() {
			if step.Counts.Held > 0 {
				result.HeldBy = step.Step
			}
		}
	}

	in := Input{Labels: line.Labels, Text: line.Text, meta: line.Meta, timeNs: line.Time}
	if _, err := r.processInput(ctx, Component{Evaluated: c}, in); err != nil {
		return LineResult{}, err
	}

	for _, item := range r.recorder.items {
		result.Output = append(result.Output, Line{Labels: item.Stream, Meta: item.meta, Time: item.timeNs, Text: item.Keys[2]})
	}
	result.Steps = listSteps()
	return result, nil
}
