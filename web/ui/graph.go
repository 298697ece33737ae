package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/web/ui/human"
	"github.com/divvy-collector/divvy/web/ui/layered"
)

// graphPage shows the components of a module as a graph, and as a list for screen readers.
type graphPage struct {
	Module  string // "": the root
	Crumbs  []breadcrumb
	Width   float64
	Height  float64
	Nodes   []graphNode
	Edges   []graphEdge
	TooMany int // components, if there are too many to draw
	Rows    []graphRow
	Pager   pager // of Rows
	Fleet   report.Balances
	Windows []selectOption
}

// A breadcrumb is one step of the path to a module.
type breadcrumb struct {
	Name string
	Path string // of its page; "": it has none
}

// A graphNode is a component as a box.
type graphNode struct {
	ID, Kind, Label, State string
	Modules                []string // modules that it created
	Loss                   string   // the rate of failed or dropped items
	IsFailing              bool
	Cause                  graphText // why it is unhealthy
	X, Y, W, H             float64
}

// A graphText is a paragraph in a box.
type graphText struct {
	Text    string
	Y, W, H float64
}

// A graphEdge is a curve from box to box.
type graphEdge struct {
	Name       string   // "source to destination"
	Path       string   // of the SVG element
	Rates      []string // one for each unit
	X, Y       float64
	Idle, Data bool // Idle: the rate is zero; Data: carries telemetry, not targets
}

// A graphRow is a component with its downstream components.
type graphRow struct {
	componentRow
	Local string
	Node  graphNode
	To    []dataFlow
}

// A dataFlow is an edge to another component of the same module.
type dataFlow struct {
	ID, Local string
	Rate      string
}

// graphModel returns the graph page of the root or of a module.
func (u *UI) graphModel(r *http.Request) (any, error) {
	module := r.PathValue("module")
	all := u.cfg.Pipeline.Components()
	if module != "" && !hasModule(all, module) {
		return nil, pageErrorf(http.StatusNotFound, "There is no module %q.", module)
	}

	minWindow := findMinWindow(all)
	seconds, _ := strconv.Atoi(r.FormValue("window"))
	window := max(time.Duration(seconds)*time.Second, minWindow)
	balances := u.fetchBalances(r.Context(), accounting.Query{Window: window})

	marked := markProblems(all, u.listProblems(r.Context()))
	p := drawGraph(module, marked, listTotals(all, balances.Components))
	p.Fleet = balances
	p.Windows = windowOptions(balances.Window, minWindow)

	p.Pager = newPageURL(r).newPager(componentRows, len(p.Rows), len(p.Rows))
	p.Rows = visibleRows(p.Rows, p.Pager)
	return p, nil
}

// hasModule reports whether one of the components has created the module.
func hasModule(all []pipeline.ComponentState, module string) bool {
	return slices.ContainsFunc(all, func(c pipeline.ComponentState) bool { return slices.Contains(c.ModuleIDs, module) })
}

// windowOptions returns the selectable rate windows. None is shorter than minWindow, which covers
// two scrapes.
func windowOptions(selected, minWindow time.Duration) (list []selectOption) {
	selected = max(selected, minWindow)
	spans := []time.Duration{5 * time.Second, 15 * time.Second, time.Minute, 5 * time.Minute}
	spans = slices.DeleteFunc(spans, func(d time.Duration) bool { return d < minWindow })
	if !slices.Contains(spans, selected) {
		spans = append(spans, selected)
	}
	slices.Sort(spans)

	for _, d := range spans {
		list = append(list, selectOption{strconv.Itoa(int(d.Seconds())), human.Span(d), d == selected})
	}
	return list
}

// drawGraph returns the page of a module. totals are the accounts by ID.
func drawGraph(module string, all []pipeline.ComponentState, totals map[string][]accounting.Account) graphPage {
	p := graphPage{Module: module, Crumbs: moduleBreadcrumbs(module, all)}
	inside := slices.DeleteFunc(slices.Clone(all), func(c pipeline.ComponentState) bool { return c.ModuleID != module })
	slices.SortFunc(inside, func(a, b pipeline.ComponentState) int { return compareNatural(a.ID, b.ID) })

	index := map[string]int{}
	g := layered.Graph{Gap: layered.Size{W: 130, H: 18}} // leaves room for the rates between the columns
	for i, c := range inside {
		index[c.LocalID] = i
		n := newGraphNode(c)
		n.Loss, n.IsFailing = describeLoss(totals[c.ID])
		passesData := c.Data != "" && c.Data != live.Targets
		if passesData || n.Loss != "" {
			n.W = max(n.W, 200)
			n.H += 16
		}
		if isUnhealthy(c) {
			n.addCause(c.Health.Message)
		}

		p.Nodes = append(p.Nodes, n)
		g.Sizes = append(g.Sizes, layered.Size{W: n.W, H: n.H})
	}

	for i, c := range inside {
		row := graphRow{componentRow: newComponentRow(c), Local: c.LocalID, Node: p.Nodes[i]}
		for _, local := range c.DataFlowTo {
			to, ok := index[local]
			if !ok {
				continue
			}

			f := dataFlow{ID: inside[to].ID, Local: local}
			e := graphEdge{Name: c.LocalID + " to " + local, Data: slices.Contains(c.ReferencesTo, local)}
			if e.Data {
				e.Rates = formatForwarded(totals[c.ID])
				e.Idle = len(e.Rates) == 0
				f.Rate = cmp.Or(strings.Join(e.Rates, ", "), "0/s")
			}

			row.To = append(row.To, f)
			p.Edges = append(p.Edges, e)
			g.Edges = append(g.Edges, [2]int{i, to})
		}
		p.Rows = append(p.Rows, row)
	}

	if len(p.Nodes) > maxDrawn {
		p.TooMany = len(p.Nodes)
		p.Nodes = nil
		p.Edges = nil
		return p
	}

	p.applyLayout(g)
	return p
}

// maxDrawn limits the components in a drawing. A larger graph is unreadable and slow to render.
const maxDrawn = 500

// margin is the space around the graph, in pixels.
const margin = 12

// applyLayout lays out g and copies the positions to the nodes and edges of p.
func (p *graphPage) applyLayout(g layered.Graph) {
	l := layered.Lay(g)
	p.Width = l.Size.W + 2*margin
	p.Height = l.Size.H + 2*margin

	for i := range p.Nodes {
		p.Nodes[i].X = l.Nodes[i].X + margin
		p.Nodes[i].Y = l.Nodes[i].Y + margin
	}

	for i := range p.Edges {
		points := l.Edges[i]
		if points == nil {
			continue
		}
		p.Edges[i].Path = curveThrough(points)

		// Put the rate on the last segment, which no box covers.
		a, b := points[len(points)-2], points[len(points)-1]
		p.Edges[i].X = (a.X+b.X)/2 + margin
		p.Edges[i].Y = (a.Y+b.Y)/2 + margin
	}
}

// curveThrough returns the SVG path of an edge: Bézier curves that are horizontal at each point.
func curveThrough(points []layered.Point) string {
	var b strings.Builder
	fmt.Fprintf(&b, "M%.1f %.1f", points[0].X+margin, points[0].Y+margin)
	for i := 1; i < len(points); i++ {
		a, z := points[i-1], points[i]
		bend := (z.X - a.X) / 2
		fmt.Fprintf(&b, "C%.1f %.1f %.1f %.1f %.1f %.1f",
			a.X+bend+margin, a.Y+margin, z.X-bend+margin, z.Y+margin, z.X+margin, z.Y+margin)
	}
	return b.String()
}

// graphNodeHeight is the height of a box that has only its names.
const graphNodeHeight = 46

// newGraphNode returns the box of a component, which is as wide as its names.
func newGraphNode(c pipeline.ComponentState) graphNode {
	const (
		charWidth = 7.3
		padding   = 36
	)

	n := graphNode{
		ID:      c.ID,
		Kind:    c.Name,
		Label:   c.Label,
		State:   describeHealth(c),
		Modules: c.ModuleIDs,
		H:       graphNodeHeight,
	}
	if n.Label == "" {
		n.Kind = ""
		n.Label = c.LocalID
	}

	n.W = padding + charWidth*float64(max(len(n.Kind), len(n.Label), 12))
	if len(n.Modules) > 0 {
		n.W += 44
	}
	return n
}

// addCause enlarges the box by up to three lines of the reason why it is red. The browser wraps the
// text, because a secret that is split here would not be masked.
func (n *graphNode) addCause(cause string) {
	const (
		minWidth   = 270
		padding    = 33
		columns    = 32
		maxLines   = 3
		lineHeight = 16
	)

	n.W = max(n.W, minWidth)
	if n.Loss == "" {
		n.H = graphNodeHeight
	}

	lines := min(maxLines, 1+len(cause)/columns)
	n.Cause = graphText{Text: cause, Y: n.H - 5, W: n.W - padding, H: float64(lines * lineHeight)}
	n.H += n.Cause.H
}

// moduleBreadcrumbs returns the path to a module, outermost first. Enclosing modules link to their
// graphs. A foreach is a component with one module per item, so it links to its component page, and
// its modules have no such page.
func moduleBreadcrumbs(module string, all []pipeline.ComponentState) []breadcrumb {
	var list []breadcrumb
	for end := range len(module) + 1 {
		endsElement := end == len(module) || module[end] == '/'
		if end == 0 || !endsElement {
			continue
		}

		c := breadcrumb{Name: module[:end]}
		isModule := hasModule(all, c.Name)
		isComponent := slices.ContainsFunc(all, func(s pipeline.ComponentState) bool { return s.ID == c.Name })
		switch {
		case isModule && end < len(module):
			c.Path = "/graph/" + c.Name
		case isComponent:
			c.Path = "/component/" + c.Name
		}
		list = append(list, c)
	}
	return list
}
