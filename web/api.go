package web

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/encoding/alloyjson"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui"
)

// componentJSON is a component as the API shows it. Lists are never null.
type componentJSON struct {
	Name                 string          `json:"name"`
	Type                 string          `json:"type"`
	LocalID              string          `json:"localID"`
	ModuleID             string          `json:"moduleID"`
	Label                string          `json:"label,omitempty"`
	ReferencesTo         []string        `json:"referencesTo"`
	ReferencedBy         []string        `json:"referencedBy"`
	DataFlowEdgesTo      []string        `json:"dataFlowEdgesTo"`
	Health               healthJSON      `json:"health"`
	Original             string          `json:"original"`
	Arguments            json.RawMessage `json:"arguments,omitempty"`
	Exports              json.RawMessage `json:"exports,omitempty"`
	DebugInfo            json.RawMessage `json:"debugInfo,omitempty"`
	CreatedModuleIDs     []string        `json:"createdModuleIDs,omitempty"`
	LiveDebuggingEnabled bool            `json:"liveDebuggingEnabled"`

	// Shortened holds the full lengths of truncated lists, by section and name, as in {"debugInfo":
	// {"target": 10000}}.
	Shortened map[string]map[string]int `json:"shortened,omitempty"`
}

// healthJSON is the health of a component as the API shows it.
type healthJSON struct {
	State       string    `json:"state"`
	Message     string    `json:"message"`
	UpdatedTime time.Time `json:"updatedTime"`
}

// componentSummary returns s without arguments, exports and debug information. It must be cheap,
// because lists of a thousand components are requested often.
func componentSummary(s pipeline.ComponentState) componentJSON {
	list := func(ids []string) []string { return append([]string{}, ids...) }
	return componentJSON{
		Name:             s.Name,
		Type:             "block",
		LocalID:          s.LocalID,
		ModuleID:         s.ModuleID,
		Label:            s.Label,
		ReferencesTo:     list(s.ReferencesTo),
		ReferencedBy:     list(s.ReferencedBy),
		DataFlowEdgesTo:  list(s.DataFlowTo),
		Health:           healthJSON{s.Health.State.String(), s.Health.Message, s.Health.Since},
		CreatedModuleIDs: s.ModuleIDs,

		LiveDebuggingEnabled: s.Data != "",
	}
}

// defaultListLimit is the number of list items returned if the request sets no limit.
const defaultListLimit = 200

// componentDetail returns the full state of s, with lists truncated to limit items. Secrets are
// hidden by type, and fields of objects by name.
func componentDetail(s pipeline.ComponentState, limit int) (componentJSON, error) {
	out := componentSummary(s)
	sections := []struct {
		name  string
		value any
		to    *json.RawMessage
	}{
		{"arguments", s.Arguments, &out.Arguments},
		{"exports", s.Exports, &out.Exports},
		{"debugInfo", s.DebugInfo(), &out.DebugInfo},
	}

	for _, part := range sections {
		if part.value == nil {
			continue
		}

		short, lengths := ui.Excerpt(part.value, limit)
		if len(lengths) > 0 {
			if out.Shortened == nil {
				out.Shortened = map[string]map[string]int{}
			}
			out.Shortened[part.name] = lengths
		}

		text, err := alloyjson.MarshalBody(short)
		if err != nil {
			return out, fmt.Errorf("encode %s: %w", s.ID, err)
		}

		hide := status.HideFields
		if part.name == "arguments" {
			hide = status.HideArguments
		}
		if *part.to, err = hide(text); err != nil {
			return out, fmt.Errorf("hide secrets of %s: %w", s.ID, err)
		}
	}

	return out, nil
}

// sortedComponents returns the components of p, sorted by ID.
func sortedComponents(p *pipeline.Pipeline) []pipeline.ComponentState {
	return slices.SortedFunc(slices.Values(p.Components()), func(a, b pipeline.ComponentState) int {
		return cmp.Compare(a.ID, b.ID)
	})
}

// moduleSummaries returns the summaries of the components of one module; "" is the root.
func moduleSummaries(p *pipeline.Pipeline, moduleID string) []componentJSON {
	out := []componentJSON{}
	for _, s := range sortedComponents(p) {
		if s.ModuleID == moduleID {
			out = append(out, componentSummary(s))
		}
	}
	return out
}

// listComponents serves the components of the root module.
func (s *Server) listComponents(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, moduleSummaries(s.cfg.Pipeline, ""))
}

// listModule serves /modules/<ID>/components. The ID may contain slashes.
func (s *Server) listModule(w http.ResponseWriter, r *http.Request) {
	id, ok := strings.CutSuffix(r.PathValue("id"), "/components")
	if !ok {
		http.NotFound(w, r)
		return
	}
	if id == "" || !s.moduleExists(id) {
		http.Error(w, fmt.Sprintf("there is no module %q", id), http.StatusNotFound)
		return
	}

	writeJSON(w, moduleSummaries(s.cfg.Pipeline, id))
}

// showComponent serves the full state of one component. Lists are truncated to the limit parameter,
// or to defaultListLimit; 0 disables truncation. For scrape targets, clients should prefer the
// paginated /api/v0/fleet/targets.
func (s *Server) showComponent(w http.ResponseWriter, r *http.Request) {
	limit, err := parseLimit(r.FormValue("limit"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	id := r.PathValue("id")
	state, ok := s.cfg.Pipeline.Component(id)
	if !ok {
		http.Error(w, fmt.Sprintf("there is no component %q", id), http.StatusNotFound)
		return
	}

	out, err := componentDetail(state, limit)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	writeJSON(w, out)
}

// parseLimit parses the maximum number of list items. 0 means no limit.
func parseLimit(text string) (limit int, err error) {
	if text == "" {
		return defaultListLimit, nil
	}

	limit, err = strconv.Atoi(text)
	switch {
	case err != nil || limit < 0:
		return 0, fmt.Errorf("limit %q is not a number of items: use a positive number, or 0 for all", text)
	case limit == 0:
		return math.MaxInt, nil
	}
	return limit, nil
}

// writeJSON responds with v. It hides passwords in URLs, which no type marks as secret.
func writeJSON(w http.ResponseWriter, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Type", "application/json")
	// A write error means that the client has disconnected.
	_, _ = w.Write(HidePasswords(text))
}

// serveHealthy responds with 200, or with 500 and the IDs of the unhealthy components of the root
// module. As in other collectors, components inside modules and exited components are ignored.
func (s *Server) serveHealthy(w http.ResponseWriter, _ *http.Request) {
	var unhealthy []string
	for _, c := range sortedComponents(s.cfg.Pipeline) {
		if c.ModuleID == "" && c.Health.State == component.Unhealthy {
			unhealthy = append(unhealthy, c.LocalID)
		}
	}

	if len(unhealthy) > 0 {
		http.Error(w, "unhealthy components: "+strings.Join(unhealthy, ", "), http.StatusInternalServerError)
		return
	}

	fmt.Fprintln(w, "All divvy components are healthy.")
}

// componentPrefix is followed by the ID of a component and the path within it.
const componentPrefix = "/api/v0/component/"

// forwardToComponent forwards a request to the component named in its path. IDs may contain
// slashes, so the shortest ID that has a handler is used.
func (s *Server) forwardToComponent(w http.ResponseWriter, r *http.Request) {
	if !s.cfg.AnyProbeTarget && !s.cfg.Listener.isTrustedClient(r) {
		r = r.WithContext(component.WithUntrustedClient(r.Context()))
	}

	rest := strings.TrimPrefix(r.URL.Path, componentPrefix)
	for end := range len(rest) + 1 {
		if end < len(rest) && rest[end] != '/' {
			continue
		}
		if h := s.cfg.Pipeline.Handler(rest[:end]); h != nil {
			http.StripPrefix(componentPrefix+rest[:end], h).ServeHTTP(w, r)
			return
		}
	}

	http.Error(w, fmt.Sprintf("no component serves %q", rest), http.StatusNotFound)
}

// componentsJSON encodes the components of all modules for a support bundle. Bundles are shared
// with third parties, so it also hides values that might be secret: module arguments and file
// contents.
func componentsJSON(p *pipeline.Pipeline) ([]byte, error) {
	var out []componentJSON
	for _, s := range sortedComponents(p) {
		if strings.HasPrefix(s.Name, "import.") {
			s.Arguments = nil
		}
		if holdsSecret(reflect.TypeOf(s.Exports), nil) {
			s.Exports = nil
		}
		s.Arguments = redactUntyped(s.Arguments)
		s.Exports = redactUntyped(s.Exports)

		c, err := componentDetail(s, defaultListLimit)
		if err != nil {
			return nil, err
		}

		for _, part := range []*json.RawMessage{&c.Arguments, &c.Exports, &c.DebugInfo} {
			if *part, err = hideNamed(*part); err != nil {
				return nil, fmt.Errorf("encode %s: %w", s.ID, err)
			}
		}

		out = append(out, c)
	}

	return json.MarshalIndent(out, "", "  ")
}

// redactUntyped redacts the values of a module's arguments or exports, which have no type that
// could mark secrets. It returns any other v unchanged.
func redactUntyped(v any) any {
	untyped, ok := v.(map[string]any)
	if !ok {
		return v
	}

	untyped = maps.Clone(untyped)
	for name := range untyped {
		untyped[name] = redacted
	}
	return untyped
}
