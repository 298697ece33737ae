package ui

import (
	"context"
	"net/http"

	"github.com/divvy-collector/divvy/internal/fleet/trail"
)

// A Follower is a Fleet that follows a series or a line through all nodes.
type Follower interface {
	Why(context.Context, trail.Query) (trail.Report, error)
}

// whyPage is the model of the page that says why data is missing.
type whyPage struct {
	trail.Query
	trail.Report
	Err error
}

func (u *UI) whyModel(r *http.Request) (any, error) {
	fleet, ok := u.cfg.Fleet.(Follower)
	if !ok {
		return nil, pageErrorf(http.StatusNotFound, "This node cannot follow data.")
	}

	p := whyPage{Query: trail.Query{Text: r.FormValue("q"), Line: r.FormValue("line")}}
	if p.Text != "" {
		p.Report, p.Err = fleet.Why(r.Context(), p.Query)
	}
	return p, nil
}
