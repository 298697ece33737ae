package fleet

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/internal/base/backoff"
)

// gateInterval is the time between requests with --wait. A node caches the status for no longer, so
// the second response is newer than the start of the command.
const gateInterval = time.Second

// handoverTime is how long after its leave a node may have a backlog that no peer reports: it stops
// its sources for up to 10 seconds, delivers for 3, and then hands over the rest.
const handoverTime = 15 * time.Second

// A gate waits until a rollout is complete and the fleet is healthy.
type gate struct {
	*session
	wait   time.Duration // the limit
	settle time.Duration // for which each node must have served with its configuration
}

// An observation is the result of one request for the status.
type observation struct {
	resp  apiResponse
	fleet report.Fleet
	err   error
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

	awaited := findAwaited(last.fleet, g.settle)
	if err := g.show(last, awaited); err != nil {
		return err
	}
	if awaited != "" {
		err := fmt.Errorf("timed out after %s, waiting for %s", g.wait, sanitiseLine(awaited))
		return &Exit{Code: codeUnhealthy, Err: err}
	}
	return nil
}

func (g *gate) observe(ctx context.Context) (o observation) {
	o.resp, o.err = g.client.getJSON(ctx, apiRequest{path: "status"}, &o.fleet)
	return o
}

// poll returns the last observation: the second in a row that passes, an error that waiting cannot
// end, or the one at the limit.
func (g *gate) poll(ctx context.Context, observe func(context.Context) observation) observation {
	deadline := time.Now().Add(g.wait)
	ctx, cancel := context.WithDeadline(ctx, deadline.Add(statusTimeout))
	defer cancel()

	progress := newPrinter(g.Err, g.Getenv)
	previous := "the first response"
	for {
		o := observe(ctx)
		awaited := findAwaited(o.fleet, g.settle)
		if o.err != nil {
			awaited = "a response: " + o.err.Error()
		}

		hasPassed := awaited == "" && previous == ""
		if hasPassed || isPermanent(o.err) || !time.Now().Before(deadline) {
			return o
		}

		if awaited != "" && awaited != previous {
			progress.printLine("waiting for %s", awaited)
		}
		previous = awaited

		if !backoff.Sleep(ctx, min(gateInterval, time.Until(deadline))) {
			return observation{err: exitFailed(ctx.Err())}
		}
	}
}

// show prints a status. It does not call a fleet well while something is awaited.
func (g *gate) show(o observation, awaited string) error {
	if g.json {
		return g.writeRawBody(o.resp)
	}

	p := g.newPrinter()
	if awaited == "" || len(listProblems(o.fleet)) > 0 {
		showStatus(p, o.resp, o.fleet)
		return nil
	}

	p.printStyled(bad, "not ready: waiting for %s", awaited)
	showNodes(p, o.resp.at, o.fleet)
	return nil
}

// isPermanent reports whether a request failed because of the command line, and not of a restart.
func isPermanent(err error) bool {
	var statusErr *statusError
	if errors.As(err, &statusErr) {
		isBusy := statusErr.status == http.StatusRequestTimeout || statusErr.status == http.StatusTooManyRequests
		return statusErr.status < http.StatusInternalServerError && !isBusy
	}

	var certificateErr *tls.CertificateVerificationError
	return errors.As(err, &certificateErr)
}

// findAwaited returns what a deployment must wait for, or "" if it may continue. The text has no
// times or rates, so that it changes only with the state of the fleet.
func findAwaited(f report.Fleet, settle time.Duration) string {
	return cmp.Or(awaitMembers(f), awaitConfiguration(f), awaitProblems(f), awaitJudgement(f, settle), awaitData(f))
}

func awaitMembers(f report.Fleet) string {
	var silent []string
	for _, s := range f.Silent {
		silent = append(silent, s.Name)
	}

	changing := selectNames(f.Nodes, func(n report.Node) bool { return n.Stage != "serving" })
	departed := f.ListDeparted(handoverTime)
	switch {
	case len(f.Nodes) == 0:
		return "a node to report"
	case len(silent) > 0:
		return words.List(silent) + " to respond"
	case len(changing) > 0:
		return words.List(changing) + " to serve or to leave"
	case len(departed) > 0:
		return words.List(departed) + " to deliver or hand over the queued data"
	case isBelowQuorum(f):
		return fmt.Sprintf("the cluster to have %s", formatCount(f.Quorum.Needed, "member"))
	}
	return ""
}

func awaitConfiguration(f report.Fleet) string {
	unloaded := selectNames(f.Nodes, func(n report.Node) bool { return n.Config.Err != "" || n.Config.Loaded.IsZero() })
	if len(unloaded) > 0 {
		return words.List(unloaded) + " to load a valid configuration"
	}
	if len(f.Nodes) == 0 {
		return ""
	}

	newest := slices.MaxFunc(f.Nodes, func(a, b report.Node) int { return a.Config.Loaded.Compare(b.Config.Loaded) })
	others := selectNames(f.Nodes, func(n report.Node) bool { return n.Config.Hash != newest.Config.Hash })
	if len(others) > 0 {
		return fmt.Sprintf("%s to run the configuration %s", words.List(others), shortHash(newest.Config.Hash))
	}
	return ""
}

func awaitProblems(f report.Fleet) string {
	problems := listProblems(f)
	if len(problems) == 0 {
		return ""
	}

	var subjects []string
	for _, p := range problems {
		subjects = append(subjects, cmp.Or(p.Component, p.About, report.AboutCluster))
	}

	slices.Sort(subjects)
	return fmt.Sprintf("%s to end (%s)", formatCount(len(problems), "problem"), words.List(slices.Compact(subjects)))
}

// awaitJudgement waits while the absence of problems says little, because a change is too recent.
func awaitJudgement(f report.Fleet, settle time.Duration) string {
	isRecent := func(n report.Node) bool { return min(f.At.Sub(n.From), f.At.Sub(n.Config.Loaded)) < settle }
	if settle > 0 && slices.ContainsFunc(f.Nodes, isRecent) {
		return fmt.Sprintf("%s to pass since the last start or reload", settle)
	}
	if isUncompared(f) {
		return "the nodes to compare their targets"
	}
	return ""
}

// awaitData waits for components that are about to have a problem, unless data flows again.
func awaitData(f report.Fleet) string {
	ids := f.ListSuspectedDeadEnds()
	for _, b := range f.Backlogs {
		ids = append(ids, b.Component)
	}

	for _, n := range f.Nodes {
		ids = append(ids, n.Awaited...)
		for _, p := range n.Details {
			if p.MayBeHandover { // not listed after a leave
				ids = append(ids, p.Component)
			}
		}
		for _, q := range n.Queues {
			if !q.FailingSince.IsZero() {
				ids = append(ids, q.Component)
			}
		}
	}
	if len(ids) == 0 {
		return ""
	}

	slices.Sort(ids)
	return "data to pass through " + words.List(slices.Compact(ids))
}

// selectNames returns the names of the nodes that match.
func selectNames(nodes []report.Node, matches func(report.Node) bool) (names []string) {
	for _, n := range nodes {
		if matches(n) {
			names = append(names, n.Name)
		}
	}
	return names
}
