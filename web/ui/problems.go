package ui

import (
	"context"
	"fmt"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// listProblems returns the problems for the status banner at the top of each page. They cover the
// fleet, or only this node if Config.Fleet is nil.
func (u *UI) listProblems(ctx context.Context) []report.Problem {
	if u.cfg.Fleet != nil {
		return u.cfg.Fleet.Problems(ctx)
	}

	var list []report.Problem
	add := func(text string) { list = append(list, report.Problem{Text: text}) }
	for _, text := range u.cfg.Notices() {
		add(text)
	}
	for _, c := range u.cfg.Pipeline.Components() {
		if c.Health.State == component.Unhealthy || c.Health.State == component.Exited {
			add(fmt.Sprintf("Component %s is %s: %s", c.ID, c.Health.State, c.Health.Message))
		}
	}
	if !u.cfg.Pipeline.Ready() {
		add("No configuration is loaded yet.")
	}
	return list
}
