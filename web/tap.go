package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/pipeline"
)

// tapPath is followed by the ID of a component. It is below the path of live debugging, so that a
// filter or proxy that protects one protects both.
const tapPath = "/api/v0/web/debug/-/fleet/"

// A tapper is a Fleet that reads the live data of all nodes.
type tapper interface {
	PollTap(context.Context, tap.Request) ([]tap.Item, []fleet.Silent, error)
}

// serveTap streams a line of JSON for each item that passes a component on any node.
func (s *Server) serveTap(w http.ResponseWriter, r *http.Request, fleet tapper) {
	sample, err := parseProbability(r.FormValue("sampleProb"))
	req := tap.Request{ID: rand.Text(), Component: r.PathValue("id"), Selector: r.FormValue("l"), Sample: sample}
	req.IsWhole = r.FormValue("format") == "otlp" || r.FormValue("format") == "entries"

	var first []tap.Item
	if err == nil {
		first, _, err = fleet.PollTap(r.Context(), req)
	}
	if errors.Is(err, pipeline.ErrLiveOff) {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	if err != nil {
		err = cmp.Or(s.checkComponent(r.Context(), req.Component), err)
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	reported := map[string]bool{} // the nodes that were silent at the last poll
	s.streamEvery(tap.PollInterval, w, r, func(out *itemStream) bool {
		items, silent, err := fleet.PollTap(r.Context(), req)
		items = append(first, items...)
		first = nil
		if err != nil {
			items = append(items, tap.Item{Node: s.cfg.Self, Outcome: tap.Notice, Text: err.Error()})
		}

		before := reported
		reported = map[string]bool{}
		for _, node := range silent {
			reported[node.Name] = true
			if !before[node.Name] {
				text := "its items are missing: " + node.Reason
				items = append(items, tap.Item{Node: node.Name, Outcome: tap.Notice, Text: text})
			}
		}

		encoder := json.NewEncoder(w)
		encoder.SetEscapeHTML(false)
		for _, item := range items {
			item.Text = string(s.cfg.Secrets.Mask([]byte(item.Text))) // JSON would escape a quoted secret twice
			out.err = cmp.Or(out.err, encoder.Encode(item))
		}
		return err == nil
	})
}
