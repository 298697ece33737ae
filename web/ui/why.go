package ui

import (
	"context"
	"errors"
	"net/http"

	"github.com/divvy-collector/divvy/fleet/explain"
)

// A Follower is a Fleet that follows a series or a line through all nodes.
type Follower interface {
	Why(context.Context, explain.Query) (explain.Report, error)
}

// whyPage is the model of the page that says why data is missing.
type whyPage struct {
	explain.Query
	explain.Report
	Err error
}

func (u *UI) whyModel(r *http.Request) (any, error) {
	p := whyPage{Text: r.FormValue("q"), Line: r.FormValue("line")}

	switch fleet, ok := u.cfg.Fleet.(Follower); {
	case !ok:
		p.Err = errors.New("this node cannot follow data")
	case p.Text != "":
		p.Report, p.Err = fleet.Why(r.Context(), p.Query)
	}
	return p, nil
}
