package ui

import (
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// componentPage is the model of a component's page.
type componentPage struct {
	ID, LocalID, Kind, Module string // Module "": the root
	State, Message            string
	Since                     time.Time
	Severity                  fleet.Severity // of its worst problem, if it has one
	Inner                     string         // ID of the component inside it that has this problem, or ""
	API                       string         // path of the component in the JSON API

	Balance      balanceSection
	Sections     []sectionView
	Dependencies []componentRef // components that its arguments refer to
	Dependants   []componentRef
	Modules      []moduleRows // modules that it created
	Debuggable   bool         // it has live data
	Fleet        []navLink    // related pages; Section is the query parameter for its ID ("": component)
	Manual       string       // path of its page in the reference; "": there is none
	Trouble      *incident    // the latest unhealthy period; nil if none is recorded
}

// A sectionView shows the arguments, exports or debug information of a component.
type sectionView struct {
	ID, Name string
	Body     bodyView
	Empty    bool
	Err      string // why it cannot be shown
}

// A componentRef is a related component and its health.
type componentRef struct {
	ID    string // "": not a component
	Local string
	State string
}

// A moduleRows is a module with the components in it.
type moduleRows struct {
	ID   string
	Rows []componentRow
}

// componentModel returns the page of one component, or one of its values as a download.
func (u *UI) componentModel(r *http.Request) (any, error) {
	id := r.PathValue("id")
	c, ok := u.cfg.Pipeline.Component(id)
	if !ok {
		return nil, pageErrorf(http.StatusNotFound, "There is no component %q.", id)
	}
	if path := r.FormValue("value"); path != "" {
		return downloadValue(c, path)
	}

	all := u.cfg.Pipeline.Components()
	u.incidents.recordHealth(all, u.cfg.Now())
	problems := indexNestedProblems(u.listProblems(r.Context()))
	p := newComponentPage(c, markProblems(all, problems))
	p.Fleet = fleetPages(u.cfg.Pipeline.FindKind(id))
	p.Severity = problems[id].Severity
	if inner := problems[id].Component; inner != id {
		p.Inner = inner
	}
	if row := newComponentRow(c).addProblem(problems); row.State != p.State {
		p.State = row.State
		p.Message = row.Message
		p.Since = time.Time{}
	}

	q := accounting.Query{Component: id, Window: findDefaultWindow(all)}
	p.Balance = newBalanceSection(u.fetchBalances(r.Context(), q))
	if last, ok := u.incidents.lastIncident(id); ok {
		p.Trouble = &last
	}

	l := newPageURL(r)
	for _, s := range sectionSources(c) {
		switch s.id {
		case "arguments":
			s.capsules = argumentCapsules(c, indexExports(all))
		case "exports":
			s.capsules = exportedCapsules(c)
		}
		p.Sections = append(p.Sections, s.buildView(func(path string) string { return l.With("value", path) }))
	}
	return p, nil
}

// maxEncodedItems limits the list items that are encoded for a page. It exceeds the number shown.
const maxEncodedItems = 200

// A sectionSource provides the data for a sectionView.
type sectionSource struct {
	id, name string
	value    func() any
	hide     func([]byte) ([]byte, error) // see encodeStatements
	capsules map[string][]capsuleRef      // references to show for capsules, by attribute name
}

// sectionSources returns the sections of c in page order.
func sectionSources(c pipeline.ComponentState) []sectionSource {
	return []sectionSource{
		{id: "arguments", name: "Arguments", value: func() any { return c.Arguments }, hide: status.HideArguments},
		{id: "exports", name: "Exports", value: func() any { return c.Exports }, hide: status.HideFields},
		{id: "debug", name: "Debug information", value: c.DebugInfo, hide: status.HideFields},
	}
}

// buildView returns s as the page shows it; download returns the URL of a value.
func (s sectionSource) buildView(download func(path string) string) sectionView {
	short, lengths := Excerpt(s.value(), maxEncodedItems)
	list, err := encodeStatements(short, s.hide)
	if err != nil {
		return sectionView{ID: s.id, Name: s.name, Err: err.Error()}
	}

	body := bodyPrinter{download, lengths, s.capsules}.formatBody(list, s.id)
	body.assignIDs(s.id)
	return sectionView{ID: s.id, Name: s.name, Body: body, Empty: len(list) == 0}
}

// downloadValue returns the value of c at a path as a file.
func downloadValue(c pipeline.ComponentState, path string) (any, error) {
	name, rest, _ := strings.Cut(path, pathSeparator)
	for _, s := range sectionSources(c) {
		if s.id != name {
			continue
		}

		list, err := encodeStatements(s.value(), s.hide)
		if err != nil {
			return nil, err
		}
		if v, ok := findValue(list, strings.Split(rest, pathSeparator)); ok {
			return fileDownload{name: c.ID + "." + name + ".txt", text: v.Text(0) + "\n"}, nil
		}
	}
	return nil, pageErrorf(http.StatusNotFound, "Component %s has no value %s any more.", c.ID, path)
}

// A fileDownload is a model that is sent as an attachment instead of being rendered.
type fileDownload struct{ name, text string }

func (f fileDownload) send(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.name}))
	h.Set("X-Content-Type-Options", "nosniff")

	// A write error means that the browser has disconnected.
	_, _ = w.Write([]byte(f.text))
}

// newComponentPage returns the page of c among all components, without its
// sections.
func newComponentPage(c pipeline.ComponentState, all []pipeline.ComponentState) componentPage {
	row := newComponentRow(c)
	p := componentPage{
		ID:         c.ID,
		LocalID:    c.LocalID,
		Kind:       c.Name,
		Module:     c.ModuleID,
		State:      row.State,
		Message:    row.Message,
		Since:      row.Since,
		API:        "/api/v0/web/components/" + c.ID,
		Debuggable: c.Data != "",
	}

	states := make(map[string]string, len(all)) // by ID
	for i := range all {
		states[all[i].ID] = all[i].Health.State.String()
	}
	refer := func(local string) componentRef {
		id := path.Join(c.ModuleID, local)
		if state, ok := states[id]; ok {
			return componentRef{id, local, state}
		}
		return componentRef{Local: local}
	}

	for _, local := range c.ReferencesTo {
		p.Dependencies = append(p.Dependencies, refer(local))
	}
	for _, local := range c.ReferencedBy {
		p.Dependants = append(p.Dependants, refer(local))
	}

	if len(c.ModuleIDs) == 0 {
		p.Manual = manualPath(c.Name)
	}
	p.Modules = modulesOf(c, all)
	return p
}

// manualPath returns the path of the reference page for a component type, or "" if there is none.
func manualPath(kind string) string {
	if _, ok := docs.ReadPage("reference/" + kind); !ok {
		return ""
	}
	return "/docs/reference/" + kind
}

// fleetPages returns the pages related to a component type.
func fleetPages(k component.Kind) (links []navLink) {
	switch {
	case k.Traits.Has(component.Scrapes):
		links = append(links, navLink{Path: "/targets", Name: "Targets"})
	case k.Traits.Has(component.HasRules) && k.Data == live.Targets:
		links = append(links, navLink{Path: "/dropped", Name: "Dropped targets"})
	case k.Traits.Has(component.StoresQueue) && k.Role == accounting.RoleWriter:
		links = append(links, navLink{Path: "/delivery", Name: "Delivery"})
	case k.Data == live.Logs:
		links = append(links, navLink{Path: "/logs", Name: "Logs"})
	}

	switch {
	case k.Traits.Has(component.HasRules):
		links = append(links, navLink{"of", "/relabel", "Try its rules"})
	case k.Traits.Has(component.HasStages):
		links = append(links, navLink{"of", "/relabel", "Try stages"})
	case k.Traits.Has(component.HasStatements):
		links = append(links, navLink{"of", "/relabel", "Try statements"})
	}
	return links
}

// modulesOf returns the modules that c created, each with its components sorted by ID.
func modulesOf(c pipeline.ComponentState, all []pipeline.ComponentState) []moduleRows {
	at := make(map[string]int, len(c.ModuleIDs))
	modules := make([]moduleRows, len(c.ModuleIDs))
	for i, id := range c.ModuleIDs {
		at[id] = i
		modules[i].ID = id
	}

	for _, inner := range all {
		if i, ok := at[inner.ModuleID]; ok {
			modules[i].Rows = append(modules[i].Rows, newComponentRow(inner))
		}
	}

	for _, m := range modules {
		slices.SortFunc(m.Rows, func(a, b componentRow) int { return compareNatural(a.ID, b.ID) })
	}
	return modules
}
