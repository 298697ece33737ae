package ui

import (
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/excerpt"
)

// componentPage is everything about one component.
type componentPage struct {
	ID, LocalID, Kind, Module string // Module "": the root
	State, Message            string
	Since                     time.Time
	API                       string // path of the same as JSON

	Balance      balanceSection
	Sections     []section
	Dependencies []reference // what its arguments refer to
	Dependants   []reference
	Modules      []moduleRows // that it has made
	Debuggable   bool         // it has live data
	Fleet        []entry      // pages about what it does; Section: the parameter that takes its ID, "": component
	Manual       string       // path of its page in the reference; "": there is none
	Trouble      *trouble     // the last; nil: none is remembered
}

// A section is one of the bodies of a component.
type section struct {
	ID, Name string
	Body     body
	Empty    bool
	Err      string // why it cannot be shown
}

// A reference is a component beside this one, and how it is.
type reference struct {
	ID    string // "": not a component
	Local string
	State string
}

// A moduleRows is a module with the components in it.
type moduleRows struct {
	ID   string
	Rows []componentRow
}

// component is the model of the page of one component.
func (u *UI) component(r *http.Request) (any, error) {
	id := r.PathValue("id")
	c, ok := u.cfg.Pipeline.Component(id)
	if !ok {
		return nil, refuse(http.StatusNotFound, "There is no component %q.", id)
	}
	if path := r.FormValue("value"); path != "" {
		return download(c, path)
	}
	all := u.cfg.Pipeline.Components()
	u.troubles.note(all, u.cfg.Now())
	p := showComponent(c, all)
	if row := rowOf(c).addProblem(indexProblems(u.problems(r.Context()))); row.State != p.State {
		p.State, p.Message, p.Since = row.State, row.Message, time.Time{}
	}
	p.Balance = newBalanceSection(u.fetchBalances(r.Context(), accounting.Query{Component: id, Window: max(time.Minute, findMinWindow(all))}))
	if last, ok := u.troubles.of(id); ok {
		p.Trouble = &last
	}
	l := linkOf(r)
	for _, s := range sectionsOf(c) {
		switch s.id {
		case "arguments":
			s.capsules = namesOf(c, exporters(all))
		case "exports":
			s.capsules = own(c)
		}
		p.Sections = append(p.Sections, s.section(func(path string) string { return l.With("value", path) }))
	}
	return p, nil
}

// keptItems is how many items of a list are encoded for a page: more than it
// shows.
const keptItems = 200

// A source is what a section is made of.
type source struct {
	id, name string
	value    func() any
	hide     func([]byte) ([]byte, error) // see statements
	capsules map[string][]capsule         // what stands for capsules, by attribute
}

// sectionsOf returns the bodies of c, in the order of the page.
func sectionsOf(c pipeline.ComponentState) []source {
	return []source{
		{id: "arguments", name: "Arguments", value: func() any { return c.Arguments }, hide: status.HideArguments},
		{id: "exports", name: "Exports", value: func() any { return c.Exports }, hide: status.HideFields},
		{id: "debug", name: "Debug information", value: c.DebugInfo, hide: status.HideFields},
	}
}

// section returns s as the page shows it; download returns the URL of a value.
func (s source) section(download func(path string) string) section {
	short, whole := excerpt.Of(s.value(), keptItems)
	list, err := statements(short, s.hide)
	if err != nil {
		return section{ID: s.id, Name: s.name, Err: err.Error()}
	}
	printer := bodyPrinter{download, whole, s.capsules}
	return section{ID: s.id, Name: s.name, Body: printer.print(list, s.id), Empty: len(list) == 0}
}

// download returns the value of c at a path as a file.
func download(c pipeline.ComponentState, path string) (any, error) {
	name, rest, _ := strings.Cut(path, separatorPath)
	for _, s := range sectionsOf(c) {
		if s.id != name {
			continue
		}
		list, err := statements(s.value(), s.hide)
		if err != nil {
			return nil, err
		}
		if v, ok := find(list, strings.Split(rest, separatorPath)); ok {
			return file{name: c.ID + "." + name + ".txt", text: v.Text(0) + "\n"}, nil
		}
	}
	return nil, refuse(http.StatusNotFound, "Component %s has no value %s any more.", c.ID, path)
}

// A file is a model that is sent as it is instead of a page.
type file struct{ name, text string }

// send answers with the file.
func (f file) send(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.name}))
	h.Set("X-Content-Type-Options", "nosniff")
	// A browser that has left does not hear of it.
	_, _ = w.Write([]byte(f.text))
}

// showComponent returns the page of c among all components, without its
// sections.
func showComponent(c pipeline.ComponentState, all []pipeline.ComponentState) componentPage {
	row := rowOf(c)
	p := componentPage{
		ID: c.ID, LocalID: c.LocalID, Kind: c.Name, Module: c.ModuleID,
		State: row.State, Message: row.Message, Since: row.Since,
		API: "/api/v0/web/components/" + c.ID, Debuggable: c.Data != "",
	}
	states := make(map[string]string, len(all)) // by ID
	for i := range all {
		states[all[i].ID] = all[i].Health.State.String()
	}
	refer := func(local string) reference {
		id := idIn(c.ModuleID, local)
		if state, ok := states[id]; ok {
			return reference{id, local, state}
		}
		return reference{Local: local}
	}
	for _, local := range c.ReferencesTo {
		p.Dependencies = append(p.Dependencies, refer(local))
	}
	for _, local := range c.ReferencedBy {
		p.Dependants = append(p.Dependants, refer(local))
	}
	p.Fleet = fleetPages(c.Name)
	if len(c.ModuleIDs) == 0 {
		p.Manual = manualOf(c.Name)
	}
	p.Modules = modulesOf(c, all)
	return p
}

// manualOf returns the path of the page about a kind, or "" if there is none.
func manualOf(kind string) string {
	if _, ok := docs.ReadPage("reference/" + kind); !ok {
		return ""
	}
	return "/docs/reference/" + kind
}

// fleetPages returns the pages about what components of a kind do in the fleet.
func fleetPages(kind string) []entry {
	switch kind {
	case "prometheus.scrape", "pyroscope.scrape":
		return []entry{{Path: "/targets", Name: "Targets"}}
	case "discovery.relabel":
		return []entry{{Path: "/dropped", Name: "Dropped targets"}, {"of", "/relabel", "Try its rules"}}
	case "loki.process":
		return []entry{{Path: "/logs", Name: "Logs"}, {Path: "/relabel", Name: "Try stages"}}
	case "otelcol.processor.transform", "otelcol.processor.filter":
		return []entry{{Path: "/relabel", Name: "Try statements"}}
	case "prometheus.relabel":
		return []entry{{"of", "/relabel", "Try its rules"}}
	case "prometheus.remote_write", "pyroscope.write", "otelcol.exporter.otlp", "otelcol.exporter.otlphttp", "otelcol.exporter.loadbalancing",
		"otelcol.exporter.kafka", "otelcol.exporter.syslog":
		return []entry{{Path: "/remote-write", Name: "Remote write"}}
	}
	if strings.HasPrefix(kind, "loki.") || kind == "faro.receiver" {
		return []entry{{Path: "/logs", Name: "Logs"}}
	}
	return nil
}

// idIn returns the ID of a component by its local ID in a module.
func idIn(module, local string) string {
	if module == "" {
		return local
	}
	return module + "/" + local
}

// modulesOf returns the modules that c has made with the components in them, by ID.
func modulesOf(c pipeline.ComponentState, all []pipeline.ComponentState) []moduleRows {
	at := make(map[string]int, len(c.ModuleIDs))
	modules := make([]moduleRows, len(c.ModuleIDs))
	for i, id := range c.ModuleIDs {
		at[id], modules[i].ID = i, id
	}
	for _, inner := range all {
		if i, ok := at[inner.ModuleID]; ok {
			modules[i].Rows = append(modules[i].Rows, rowOf(inner))
		}
	}
	for _, m := range modules {
		slices.SortFunc(m.Rows, func(a, b componentRow) int { return natural(a.ID, b.ID) })
	}
	return modules
}
