package hosts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

const (
	// pollTimeout and the two seconds for the members are within the command's default timeout.
	pollTimeout = 5 * time.Second

	// maxRequests lets a thousand agents respond within a second, even if some hang.
	maxRequests = 100

	maxSummaryBytes = 1 << 20
)

// PollAgents returns the status of the ready agents, as if they were a cluster. get requests the Summary
// at an IP address.
func (t *Tracker) PollAgents(ctx context.Context, get func(ctx context.Context, ip string) (*http.Response, error)) fleet.Status {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	f := fleet.Status{At: time.Now()}
	agents, err := t.listAgents()
	if err != nil {
		f.Silent = []fleet.Silent{{Name: "Kubernetes", Reason: err.Error()}}
	}

	summaries := make([]Summary, len(agents))
	errs := make([]error, len(agents))
	permits := make(chan struct{}, maxRequests)

	var requests sync.WaitGroup
	for i, agent := range agents {
		permits <- struct{}{}
		requests.Go(func() {
			summaries[i], errs[i] = readSummary(get(ctx, agent.IP))
			<-permits
		})
	}
	requests.Wait()

	var problems []fleet.Problem
	for i, agent := range agents {
		if errs[i] != nil {
			f.Silent = append(f.Silent, fleet.Silent{Name: agent.Name, Addr: agent.IP, Reason: condition.Summarise(errs[i])})
			continue
		}

		summaries[i].Node.Name = agent.Name
		f.Nodes = append(f.Nodes, summaries[i].Node)
		for _, p := range summaries[i].Problems {
			p.Nodes = fleet.NewNodeSet(agent.Name)
			problems = append(problems, p)
		}
	}

	f.Problems = mergeProblems(problems)
	return f
}

func readSummary(resp *http.Response, err error) (s Summary, _ error) {
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return s, fmt.Errorf("it returned %s; its version may be older", resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxSummaryBytes)).Decode(&s); err != nil {
		return s, err
	}
	if s.Node.Config.Hash == "" {
		return s, errors.New("the response is no summary")
	}
	return s, nil
}

// mergeProblems returns one problem for each fault, with all agents that have it.
func mergeProblems(all []fleet.Problem) (merged []fleet.Problem) {
	var names [][]string
	for _, p := range all {
		i := slices.IndexFunc(merged, func(m fleet.Problem) bool {
			isSameFault := m.Code == p.Code && m.Component == p.Component
			return isSameFault && m.Status == p.Status && m.Severity == p.Severity
		})
		if i < 0 {
			merged = append(merged, p)
			names = append(names, p.Nodes.Names())
			continue
		}

		merged[i].Count += p.Count
		merged[i].Since = fleet.ChooseEarlier(merged[i].Since, p.Since)
		names[i] = append(names[i], p.Nodes.Names()...)
	}

	for i, p := range merged {
		p.Nodes = fleet.NewNodeSet(names[i]...)
		p.IsLoss = p.Severity == fleet.SeverityLost
		p.Cause = fmt.Sprintf("%s; divvy fleet status in the agent's pod has the details", p.Code)
		p.Text = humanize.List(p.Nodes.Names()) + ": " + strings.TrimPrefix(p.Component+": "+p.Cause, ": ")
		merged[i] = fleet.ApplyRule(p)
	}
	return fleet.NonNil(merged)
}
