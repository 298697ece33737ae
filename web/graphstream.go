package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/pipeline"
)

// edgeJSON is the data rate from a component to its downstream components. The IDs are local, as in
// dataFlowEdgesTo.
type edgeJSON struct {
	ComponentID        string   `json:"componentID"`
	TargetComponentIDs []string `json:"targetComponentIDs"`
	Type               string   `json:"type"` // prometheus_metric or target
	Rate               float64  `json:"rate"` // per second
}

// Bounds of a window, in seconds.
const (
	defaultWindow = 5
	maxWindow     = 60
)

// showRates streams one list of edgeJSON per window, with the average output rate of each component
// in the root or in a module. It does not require live debugging, because the counters are always
// on.
//
//	400  the window is not a number of seconds from 1 to 60
//	404  there is no such module
func (s *Server) showRates(w http.ResponseWriter, r *http.Request) {
	window, err := parseWindow(r.FormValue("window"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	module := r.PathValue("id")
	if !s.moduleExists(module) {
		http.Error(w, fmt.Sprintf("there is no module %q", module), http.StatusNotFound)
		return
	}

	rates := newRateTracker(s.cfg.Pipeline, module)
	s.streamEvery(window, w, r, func(out *itemStream) bool {
		text, err := json.Marshal(rates.nextRates())
		if err != nil {
			panic("BUG: encode rates: " + err.Error())
		}
		out.writeItem(string(text))
		return true
	})
}

// parseWindow parses a window in seconds; "" is the default.
func parseWindow(text string) (time.Duration, error) {
	if text == "" {
		return defaultWindow * time.Second, nil
	}

	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxWindow {
		return 0, fmt.Errorf("window %q is not a number of seconds from 1 to %d", text, maxWindow)
	}
	return time.Duration(n) * time.Second, nil
}

// moduleExists reports whether a component has created the module; "" is the root.
func (s *Server) moduleExists(id string) bool {
	return id == "" || slices.ContainsFunc(s.cfg.Pipeline.Components(), func(c pipeline.ComponentState) bool {
		return slices.Contains(c.ModuleIDs, id)
	})
}

// A rateTracker computes rates from the components' counters.
type rateTracker struct {
	pipeline *pipeline.Pipeline
	module   string
	last     map[string]int64 // counts by ID
	at       time.Time
}

// newRateTracker starts measuring the rates of a module.
func newRateTracker(p *pipeline.Pipeline, module string) *rateTracker {
	r := &rateTracker{pipeline: p, module: module}
	r.nextRates()
	return r
}

// nextRates returns the rates since the last call.
func (r *rateTracker) nextRates() []edgeJSON {
	now := time.Now()
	counts := map[string]int64{}
	edges := []edgeJSON{}

	for _, c := range sortedComponents(r.pipeline) {
		if c.ModuleID != r.module || c.Data == "" {
			continue
		}

		counts[c.ID] = c.Passed
		passed := c.Passed - r.last[c.ID]
		if passed < 0 { // the component was recreated
			passed = c.Passed
		}

		edges = append(edges, edgeJSON{
			ComponentID:        c.LocalID,
			TargetComponentIDs: append([]string{}, c.DataFlowTo...),
			Type:               c.Data,
			Rate:               float64(passed) / max(now.Sub(r.at).Seconds(), 1e-9),
		})
	}

	r.last = counts
	r.at = now
	return edges
}
