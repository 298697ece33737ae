package fleetcmd

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/fleet"
)

// gateInterval is the time between requests with --wait. A node caches the status for no longer, so
// the second response is newer than the start of the command.
const gateInterval = time.Second

// A gate judges a fleet, and can wait until a rollout is complete and the fleet passes.
type gate struct {
	*session
	criteria
	wait time.Duration // the limit
}

// An observation is the result of one request for the status.
type observation struct {
	resp  apiResponse
	fleet fleet.Status
	err   error

	awaited string // set by poll
}

// run waits, and then prints the last status.
func (g *gate) run(ctx context.Context) error {
	if err := g.client.validate(); err != nil {
		return exitFailed(err)
	}

	last := g.poll(ctx, g.observe)
	if last.err != nil {
		return last.err
	}

	awaited := last.awaited
	if err := g.show(last, awaited); err != nil {
		return err
	}
	if awaited != "" {
		err := fmt.Errorf("timed out after %s, waiting for %s", g.wait, sanitiseLine(awaited))
		return &Exit{Code: codeUnhealthy, Err: err}
	}
	return nil
}

// check prints the current status. Unlike run, it accepts a rollout in progress.
func (g *gate) check(ctx context.Context) error {
	o := g.observe(ctx)
	if o.err != nil {
		return o.err
	}

	j := g.judgeWithAgents(o.fleet)
	var ofAgents string
	if g.config != "" || g.baseline != nil { // it judges a change
		ofAgents = g.awaitAgents(o.fleet, criteria.awaitExpectedConfig)
	}

	awaited := cmp.Or(g.awaitExpectedConfig(o.fleet), awaitProblems(j), awaitRates(j), ofAgents)
	if err := g.show(o, awaited); err != nil {
		return err
	}
	if awaited != "" {
		return exitUnhealthy()
	}
	return nil
}

func (g *gate) observe(ctx context.Context) (o observation) {
	o.resp, o.err = g.client.getJSON(ctx, apiRequest{path: "status", params: url.Values{"agents": {"true"}}}, &o.fleet)
	return o
}

// poll returns the last observation: one that passes and has delivered the data of an earlier one that
// passed, an error that waiting cannot end, or the one at the limit.
func (g *gate) poll(ctx context.Context, observe func(context.Context) observation) observation {
	deadline := time.Now().Add(g.wait)
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(statusTimeout))
	defer cancel()

	progress := newPrinter(g.Err, g.Getenv)
	var previous string
	var collected time.Time // since when only the delivery is awaited
	for {
		o := observe(ctx)
		o.awaited = g.findAwaited(o.fleet)
		if o.err != nil {
			o.awaited = "a response: " + o.err.Error()
		}

		hasPassed := false
		switch {
		case o.awaited != "":
			collected = time.Time{}
		case collected.IsZero():
			collected = o.fleet.At
		default:
			o.awaited = g.awaitDelivery(o.fleet, collected)
			hasPassed = o.awaited == ""
		}
		if hasPassed || isPermanent(o.err) || !time.Now().Before(deadline) {
			return o
		}

		if o.awaited != "" && o.awaited != previous {
			progress.printLine("waiting for %s", o.awaited)
		}
		previous = o.awaited

		if !backoff.Sleep(ctx, min(gateInterval, time.Until(deadline))) {
			return observation{err: exitFailed(ctx.Err())}
		}
	}
}

// show prints a status with its judgement.
func (g *gate) show(o observation, awaited string) error {
	stderr := newPrinter(g.Err, g.Getenv)
	if text := g.describeBlindSpot(o.fleet); text != "" {
		stderr.printLine("note: %s", text)
	}

	if !g.json {
		g.showStatus(g.newPrinter(), o, awaited)
		return nil
	}

	if g.baseline != nil { // the response does not say what is new
		g.showVerdict(stderr, o, awaited)
	}
	return g.writeRawBody(o.resp)
}
