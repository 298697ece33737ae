package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/web/ui/graphlayout"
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
	Omitted int // healthy components for which the overview has no room
	Rows    []graphRow
	Pager   pager // of Rows
	Fleet   traffic.Balances
	Windows []selectOption
}

// A breadcrumb is one step of the path to a module.
type breadcrumb struct {
	Name string
	Path string // of its page; "": it has none
}

// A graphNode is a box for a component, or for a group of healthy ones.
type graphNode struct {
	ID, Kind, Label, State string
	Modules                []string // modules that it created
	Loss                   string   // the rate of failed or dropped items
	IsFailing, IsLosing    bool
	Members                []string       // of a group: the number of components of each type
	Severity               fleet.Severity // of its worst problem, if it has one
	Cause                  graphText      // why it is unhealthy
	X, Y, W, H             float64
}

// Name returns the ID of a component, or the size of a group.
func (n graphNode) Name() string { return cmp.Or(n.ID, n.Label) }

// A graphText is a paragraph in a box.
type graphText struct {
	Text    string
	Y, W, H float64
}

// A graphEdge is a curve from box to box.
type graphEdge struct {
	Name string // "source to destination"
	Path string // of the SVG element
	X, Y float64
	Data bool // it carries telemetry

	from, to   int                  // indices of nodes
	totals     []accounting.Account // of its source, if it carries telemetry
	hasTargets bool
	targets    int
}

// add adds the telemetry and the targets of another edge to e.
func (e *graphEdge) add(other graphEdge) {
	e.Data = e.Data || other.Data
	e.totals = accounting.Merge([][]accounting.Balance{{{Totals: e.totals}, {Totals: other.totals}}})[0].Totals

	e.hasTargets = e.hasTargets || other.hasTargets
	e.targets += other.targets
}

// IsIdle reports whether the edge is for telemetry, and its rate is zero.
func (e graphEdge) IsIdle() bool { return e.Data && len(formatForwarded(e.totals)) == 0 }

// Labels returns the rate of each unit, and the number of targets.
func (e graphEdge) Labels() []string {
	labels := formatForwarded(e.totals)
	if e.IsIdle() {
		labels = append(labels, "0/s")
	}
	if e.hasTargets {
		labels = append(labels, plural(e.targets, "target"))
	}
	return labels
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

	p := buildGraph(module, all, listTotals(all, balances.Components), u.listProblems(r.Context())).layOut()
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
		list = append(list, selectOption{strconv.Itoa(int(d.Seconds())), humanize.Span(d), d == selected})
	}
	return list
}

// buildGraph returns the page of a module without positions. totals are the accounts by ID, and
// problems are sorted.
func buildGraph(
	module string, all []pipeline.ComponentState, totals map[string][]accounting.Account, problems []fleet.Problem,
) graphPage {
	p := graphPage{Module: module, Crumbs: moduleBreadcrumbs(module, all)}
	worst := indexNestedProblems(problems)
	inside := slices.DeleteFunc(markProblems(all, worst), func(c pipeline.ComponentState) bool { return c.ModuleID != module })
	slices.SortFunc(inside, func(a, b pipeline.ComponentState) int { return compareNatural(a.ID, b.ID) })

	index := map[string]int{}
	for i, c := range inside {
		index[c.LocalID] = i
		n := newGraphNode(c)
		n.Loss, n.IsFailing = describeLoss(totals[c.ID])
		n.IsLosing = slices.ContainsFunc(totals[c.ID], isLosing)
		n.Severity = worst[c.ID].Severity
		if n.IsFailing && n.State == healthyState {
			n.State = failingState
		}

		passesData := c.Data != "" && c.Data != live.Targets
		if passesData || n.Loss != "" {
			n.W = max(n.W, 200)
			n.H += graphLineHeight
		}
		if isUnhealthy(c) {
			n.addCause(c.Health.Message)
		}

		p.Nodes = append(p.Nodes, n)
	}

	for i, c := range inside {
		row := graphRow{componentRow: newComponentRow(c), Local: c.LocalID, Node: p.Nodes[i]}
		for _, local := range c.DataFlowTo {
			to, ok := index[local]
			if !ok {
				continue
			}

			e := graphEdge{from: i, to: to, Data: slices.Contains(c.ReferencesTo, local)}
			if e.Data {
				e.totals = totals[c.ID]
			} else {
				e.targets, e.hasTargets = countTargets(c.Exports)
			}

			row.To = append(row.To, dataFlow{ID: inside[to].ID, Local: local, Rate: strings.Join(e.Labels(), ", ")})
			p.Edges = append(p.Edges, e)
		}
		p.Rows = append(p.Rows, row)
	}
	return p
}

// layOut returns a copy of p with the positions of its nodes and edges.
func (p graphPage) layOut() graphPage {
	if len(p.Nodes) > maxDrawn {
		p.TooMany = len(p.Nodes)
		p.Nodes = nil
		p.Edges = nil
		return p
	}

	p.Nodes = slices.Clone(p.Nodes)
	p.Edges = slices.Clone(p.Edges)

	g := graphlayout.Graph{Gap: graphlayout.Size{W: 130, H: 18}} // leaves room for the rates between the columns
	for _, n := range p.Nodes {
		g.Sizes = append(g.Sizes, graphlayout.Size{W: n.W, H: n.H})
	}
	for i, e := range p.Edges {
		g.Edges = append(g.Edges, [2]int{e.from, e.to})
		p.Edges[i].Name = p.Nodes[e.from].Name() + " to " + p.Nodes[e.to].Name()
	}

	p.applyLayout(g)
	return p
}

// maxDrawn limits the components in a drawing. A larger graph is unreadable and slow to render.
const maxDrawn = 500

// margin is the space around the graph, in pixels.
const margin = 12

// applyLayout lays out g and copies the positions to the nodes and edges of p.
func (p *graphPage) applyLayout(g graphlayout.Graph) {
	l := graphlayout.Lay(g)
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
func curveThrough(points []graphlayout.Point) string {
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

const (
	graphNodeHeight = 46 // of a box that has only its names
	graphLineHeight = 16 // of each further line
)

// measureBox returns the width of a box with these lines.
func measureBox(lines ...string) float64 {
	const (
		charWidth  = 7.3
		padding    = 36
		minColumns = 12
	)

	columns := minColumns
	for _, line := range lines {
		columns = max(columns, len(line))
	}
	return padding + charWidth*float64(columns)
}

// newGraphNode returns the box of a component, which is as wide as its names.
func newGraphNode(c pipeline.ComponentState) graphNode {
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

	n.W = measureBox(n.Kind, n.Label)
	if len(n.Modules) > 0 {
		n.W += 44
	}
	return n
}

// addCause enlarges the box by the reason why it is unhealthy. The browser wraps the text, because a
// secret that is split here would not be masked.
func (n *graphNode) addCause(cause string) {
	const (
		minWidth  = 300
		padding   = 33
		charWidth = 7.3 // the font is monospaced, so that the number of lines is predictable
	)

	n.W = max(n.W, minWidth)
	if n.Loss == "" {
		n.H = graphNodeHeight
	}

	width := n.W - padding
	lines := countLines(cause, int(width/charWidth))
	n.Cause = graphText{Text: cause, Y: n.H - 5, W: width, H: float64(lines * graphLineHeight)}
	n.H += n.Cause.H
}

// countLines returns the number of lines of a text that is wrapped at spaces, and within words that
// are longer than a line.
func countLines(text string, columns int) int {
	lines, free := 0, 0
	for word := range strings.FieldsSeq(text) {
		length := utf8.RuneCountInString(word)
		if length > free {
			added := (length + columns - 1) / columns
			lines += added
			free = added * columns
		}
		free -= length + 1
	}
	return lines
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
