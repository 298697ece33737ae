package sandbox

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline"
)

// ProcessLine passes a line through a new instance of a component, whose receivers are replaced. It returns
// the output, and the counts of the stages or rules.
func ProcessLine(ctx context.Context, c pipeline.Evaluated, line Line) (output []Line, steps []accounting.Account, err error) {
	r := new(Config).newRun("")
	if _, err := r.processInput(ctx, Component{Evaluated: c}, Input{Labels: line.Labels, Text: line.Text}); err != nil {
		return nil, nil, err
	}

	for _, item := range r.recorder.items {
		output = append(output, Line{Labels: item.Stream, Text: item.Keys[2]})
	}

	balance := r.started[0].env.Flow.Ledger().Report(c.ID, accounting.Query{Component: c.ID}, time.Now())
	return output, balance.Steps, nil
}
