package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A LogSource is a source and the node that reads it.
type LogSource struct {
	status.Source
	Node  string `json:"node"`
	State string `json:"state"` // failing, behind, current or closed
}

// A LogLoss counts the lines that a component has dropped, summed over Nodes.
type LogLoss struct {
	status.Loss
	Nodes []string `json:"nodes"`
}

// A LogSum holds the totals of several sources.
type LogSum struct {
	Sources int           `json:"sources"`
	Lines   int64         `json:"lines"`
	Bytes   int64         `json:"bytes"`
	Lag     time.Duration `json:"lag"` // the longest
}

func (s *LogSum) add(o LogSum) {
	s.Sources += o.Sources
	s.Lines += o.Lines
	s.Bytes += o.Bytes
	s.Lag = max(s.Lag, o.Lag)
}

// newLogSum returns the totals of a single source.
func newLogSum(s *status.Source) LogSum { return LogSum{1, s.Lines, s.Bytes, s.Lag} }

// A LogPage is one page of the fleet's log sources, and the response of /api/v0/fleet/logs. Nodes
// use the same type for their parts of the page.
type LogPage struct {
	Total      int            `json:"total"`      // number of sources in the fleet
	Components []string       `json:"components"` // components that have sources
	Counts     map[string]int `json:"counts"`     // matching sources by state, ignoring LogQuery.State
	Sum        LogSum         `json:"sum"`        // totals of all matching sources
	Offset     int            `json:"offset"`
	Sources    []LogSource    `json:"sources"` // the worst first
	Losses     []LogLoss      `json:"losses"`  // of the query's component and node
	Silent     []fleet.Silent `json:"silent"`
	Unread     []Unread       `json:"unread,omitempty"` // of nodes that died in the last hour
}

// Logs returns the log sources of all nodes that q selects. It fails if q is invalid.
func (r *Reporter) Logs(ctx context.Context, q fleet.LogQuery) (LogPage, error) {
	if q.State != "" && !slices.Contains(status.SourceStates[:], q.State) {
		return LogPage{}, fmt.Errorf("state %q is not one of %s", q.State, strings.Join(status.SourceStates[:], ", "))
	}
	var err error
	if q.Offset, q.Limit, err = fleet.NormalizeRange(q.Offset, q.Limit); err != nil {
		return LogPage{}, err
	}

	// Any node may have all sources of the page, so each one sends its first Offset+Limit.
	part := q
	part.Offset = 0
	part.Limit = q.Offset + q.Limit
	req := poll.Request{Want: poll.WantLogs, Logs: &part}
	polled := poll.All(ctx, r.poller, req, func() LogPage { return r.logs.buildLocalPage(part) })

	page := mergeLogs(polled.Values())
	page.Silent = fleet.NonNil(polled.Silent)
	page.Offset = q.Offset
	page.Sources = page.Sources[min(q.Offset, len(page.Sources)):min(q.Offset+q.Limit, len(page.Sources))]
	return page, nil
}

// A logReporter lists this node's log sources, and the logs that dead peers leave unread. It is safe
// for concurrent use.
type logReporter struct {
	cfg      *Config
	poller   *poll.Poller
	observer *fleet.Observer

	sources   poll.Cached[[]status.Source]
	localLogs poll.Cached[Unread] // see unread.go
	peerLogs  peerLogs
}

// listSources returns this node's sources, the worst first. The result is cached for a second, or
// longer if there are very many.
func (l *logReporter) listSources() []status.Source {
	return l.sources.GetThrottled(l.cfg.Now(), poll.CacheTTL, func() []status.Source {
		if l.cfg.Sources == nil {
			return nil
		}

		list := l.cfg.Sources()
		slices.SortFunc(list, compareSources)
		return list
	})
}

// compareSources orders sources by severity, the worst first. Current sources are ordered by name,
// so they keep their positions as lines arrive.
func compareSources(a, b status.Source) int {
	rank := slices.Index(status.SourceStates[:], a.State())
	if c := cmp.Compare(rank, slices.Index(status.SourceStates[:], b.State())); c != 0 {
		return c
	}

	if a.State() == status.SourceBehind {
		byLag := cmp.Compare(b.Lag.Round(time.Second), a.Lag.Round(time.Second))
		if c := cmp.Or(byLag, cmp.Compare(b.Bytes, a.Bytes)); c != 0 {
			return c
		}
	}
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Component, b.Component))
}

// buildLocalPage returns this node's part of a page.
func (l *logReporter) buildLocalPage(q fleet.LogQuery) LogPage {
	var losses []status.Loss
	if l.cfg.Losses != nil {
		losses = l.cfg.Losses()
	}

	page := selectLogs(l.cfg.Self, l.listSources(), losses, q)
	page.Unread = l.peerLogs.listUnread(l.observer.ListDeaths())
	return page
}

// selectLogs returns the sources and losses of a node that match q. sources must be sorted.
func selectLogs(node string, sources []status.Source, losses []status.Loss, q fleet.LogQuery) LogPage {
	wantsNode := q.Node == "" || q.Node == node
	wantsComponent := func(id string) bool { return q.Component == "" || q.Component == id }
	text := strings.ToLower(strings.TrimSpace(q.Text))
	wantsName := func(name string) bool { return text == "" || fleet.ContainsFold(name, text) }

	p := LogPage{Total: len(sources), Counts: map[string]int{}}
	components := map[string]bool{}
	for i := range sources {
		s := &sources[i]
		if !components[s.Component] {
			components[s.Component] = true
			p.Components = append(p.Components, s.Component)
		}
		if !wantsNode || !wantsComponent(s.Component) || !wantsName(s.Name) {
			continue
		}

		state := s.State()
		p.Counts[state]++
		if q.State != "" && q.State != state {
			continue
		}

		p.Sum.add(newLogSum(s))
		if len(p.Sources) < q.Limit {
			shown := LogSource{*s, node, state}
			shown.Labels = status.HideLabels(s.Labels)
			p.Sources = append(p.Sources, shown)
		}
	}

	for _, l := range losses {
		if wantsNode && wantsComponent(l.Component) {
			p.Losses = append(p.Losses, LogLoss{l, []string{node}})
		}
	}
	return p
}

// mergeLogs merges the pages of all nodes.
func mergeLogs(parts []LogPage) LogPage {
	page := LogPage{Components: []string{}, Counts: map[string]int{}, Sources: []LogSource{}, Losses: []LogLoss{}}
	for _, p := range parts {
		page.Total += p.Total
		page.Sum.add(p.Sum)
		for state, n := range p.Counts {
			page.Counts[state] += n
		}
		page.Components = append(page.Components, p.Components...)
		page.Sources = append(page.Sources, p.Sources...)
		page.Losses = append(page.Losses, p.Losses...)
		page.Unread = append(page.Unread, p.Unread...)
	}

	slices.SortStableFunc(page.Unread, func(a, b Unread) int { return cmp.Compare(a.Node, b.Node) })
	page.Unread = slices.CompactFunc(page.Unread, func(a, b Unread) bool { return a.Node == b.Node })

	slices.Sort(page.Components)
	page.Components = slices.Compact(page.Components)

	slices.SortStableFunc(page.Sources, func(a, b LogSource) int {
		return cmp.Or(compareSources(a.Source, b.Source), strings.Compare(a.Node, b.Node))
	})
	page.Losses = sumLosses(page.Losses)
	return page
}

// sumLosses adds up losses by component and reason. Unintended losses come first.
func sumLosses(list []LogLoss) []LogLoss {
	compareLosses := func(a, b LogLoss) int {
		return cmp.Or(
			fleet.CompareBool(a.Wanted, b.Wanted),
			strings.Compare(a.Component, b.Component),
			strings.Compare(a.Reason, b.Reason),
		)
	}
	slices.SortStableFunc(list, compareLosses)

	sums := list[:0]
	for _, l := range list {
		if n := len(sums); n > 0 && compareLosses(sums[n-1], l) == 0 {
			sums[n-1].Count += l.Count
			sums[n-1].Nodes = append(sums[n-1].Nodes, l.Nodes...)
			continue
		}
		sums = append(sums, l)
	}
	return sums
}
