package ui

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// endpointRows is the number of endpoints, and of nodes for each, that are listed by default.
const endpointRows = 12

// deliveryPage shows the endpoints of all signals, summed over the fleet, and their last hour on
// one node.
type deliveryPage struct {
	Component string // whose endpoints are shown; "": all
	Node      string // whose last hour is shown
	Self      string
	Nodes     []selectOption
	Endpoints []fleetEndpoint // most urgent first
	More      int             // endpoints that are left out
	All       string          // URL of the page that leaves nothing out
	Youngest  fleet.Node      // the node that has started last
	Backlogs  backlogList
	Fault     string // why the last hour cannot be shown
	Silent    []fleet.Silent
}

// A fleetEndpoint is an endpoint on all nodes that send to it.
type fleetEndpoint struct {
	Worst     endpointRow   // of the node in the most urgent state
	Affected  []string      // nodes with the same state as Worst
	Rows      []endpointRow // most urgent first
	More      int           // rows that are left out
	NeedsName bool          // another endpoint has the same component and URL

	Sent, Waiting, Lost int64
	Lag                 time.Duration    // the longest
	Losses              map[string]int64 // by the description of the reason

	Selected *endpointView // on the page's node; nil if that node lacks the endpoint
}

func (u *UI) deliveryModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	page := newDeliveryPage(newPageURL(r), u.cfg.Fleet.Fleet(r.Context()))
	histories, err := u.cfg.Fleet.Histories(r.Context(), page.Node)
	if err != nil {
		page.Fault = err.Error()
	}
	page.addHistories(histories, findDefaultWindow(u.cfg.Pipeline.Components()))
	return page, nil
}

// newDeliveryPage returns the page without plots.
func newDeliveryPage(l pageURL, f fleet.Status) deliveryPage {
	page := deliveryPage{Component: l.Get("component"), Self: f.Asked, Silent: f.Silent, All: l.With("all", "yes")}
	page.Backlogs = newBacklogList(l, filterBacklogs(f.Backlogs, page.Component))

	rows := listEndpointRows(f, page.Component)
	page.Node = cmp.Or(l.Get("node"), chooseNode(rows, f.Asked))
	for _, n := range f.Nodes {
		text := n.Name
		if n.Name == f.Asked {
			text += " (this node)"
		}
		page.Nodes = append(page.Nodes, selectOption{n.Name, text, n.Name == page.Node})

		if n.Started.After(page.Youngest.Started) {
			page.Youngest = n
		}
	}

	page.Endpoints = groupEndpoints(rows, page.Node)
	if l.Get("all") == "" {
		page.shorten()
	}
	return page
}

// listEndpointRows returns the endpoints of a component ("": of all) on each node, most urgent first.
func listEndpointRows(f fleet.Status, component string) []endpointRow {
	var rows []endpointRow
	for _, n := range f.Nodes {
		for _, e := range n.Queues {
			if component == "" || e.Component == component {
				rows = append(rows, newEndpointRow(n.Name, e, f.At).withLosses(f.Problems))
			}
		}
	}

	slices.SortStableFunc(rows, func(a, b endpointRow) int { return cmp.Compare(a.rank(), b.rank()) })
	return rows
}

// chooseNode returns self, unless an endpoint fails and none does on self. If no endpoint fails, the
// same applies to tenants.
func chooseNode(rows []endpointRow, self string) string {
	for _, fails := range []func(endpointRow) bool{endpointRow.IsFailing, endpointRow.HasFailingTenants} {
		if slices.ContainsFunc(rows, func(r endpointRow) bool { return r.Node == self && fails(r) }) {
			return self
		}
		if first := slices.IndexFunc(rows, fails); first >= 0 {
			return rows[first].Node
		}
	}
	return self
}

// groupEndpoints combines the rows of each endpoint, in the order of their first rows.
func groupEndpoints(rows []endpointRow, selectedNode string) []fleetEndpoint {
	var list []fleetEndpoint
	positions := map[[3]string]int{} // by component, URL and name
	namesakes := map[[2]string]int{} // by component and URL
	for _, row := range rows {
		key := [3]string{row.Component, row.URL, row.Name}
		if _, ok := positions[key]; !ok {
			positions[key] = len(list)
			namesakes[[2]string{row.Component, row.URL}]++
			list = append(list, fleetEndpoint{Worst: row, Losses: map[string]int64{}})
		}

		e := &list[positions[key]]
		e.add(row)
		if row.Node == selectedNode {
			e.Selected = &endpointView{endpointRow: row}
		}
	}

	for i, e := range list {
		list[i].NeedsName = namesakes[[2]string{e.Worst.Component, e.Worst.URL}] > 1
	}
	return list
}

// shorten leaves out the least urgent endpoints and nodes.
func (p *deliveryPage) shorten() {
	p.More = max(0, len(p.Endpoints)-endpointRows)
	p.Endpoints = p.Endpoints[:len(p.Endpoints)-p.More]
	for i := range p.Endpoints {
		e := &p.Endpoints[i]
		e.More = max(0, len(e.Rows)-endpointRows)
		e.Rows = e.Rows[:len(e.Rows)-e.More]
	}
}

// addHistories adds the plots of the page's node.
func (p *deliveryPage) addHistories(histories []report.History, window time.Duration) {
	points := make(map[[2]string][]status.Point, len(histories)) // by component and endpoint
	for _, h := range histories {
		points[[2]string{h.Component, h.Endpoint}] = h.Points
	}

	for _, e := range p.Endpoints {
		if e.Selected != nil {
			e.Selected.addHistory(points[[2]string{e.Worst.Component, e.Worst.Name}], window)
		}
	}
}

func (e *fleetEndpoint) add(row endpointRow) {
	e.Rows = append(e.Rows, row)
	if row.State() == e.Worst.State() {
		e.Affected = append(e.Affected, row.Node)
	}

	e.Sent += row.Sent
	e.Waiting += row.Waiting()
	e.Lost += row.Lost
	e.Lag = max(e.Lag, row.Lag)
	for reason, n := range row.Dropped {
		if n > 0 {
			e.Losses[row.DropReason(reason)] += n
		}
	}
}

// ID returns an element ID that is independent of the endpoint's position and state.
func (e fleetEndpoint) ID() string {
	return "endpoint-" + hashID(e.Worst.Component, e.Worst.URL, e.Worst.Name)
}

// On names the affected nodes.
func (e fleetEndpoint) On() string { return joinNames(e.Affected) }

// CountNodes returns the number of nodes in the sums.
func (e fleetEndpoint) CountNodes() int { return len(e.Rows) + e.More }
