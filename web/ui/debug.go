package ui

import (
	"cmp"
	"net/http"
	"strconv"
)

// debugPage is the model of the live debugging page. Its script fetches the data.
type debugPage struct {
	ID, Module string
	Supported  bool   // the component type supports live debugging
	Enabled    bool   // the configuration turns live debugging on
	Stream     string // URL path of the stream
	Filter     string // only lines with this text are shown
	Sample     int    // sample rate in percent
}

func (u *UI) debugModel(r *http.Request) (any, error) {
	c, ok := u.cfg.Pipeline.Component(r.PathValue("id"))
	if !ok {
		return nil, pageErrorf(http.StatusNotFound, "There is no component %q.", r.PathValue("id"))
	}

	sample, err := strconv.Atoi(cmp.Or(r.FormValue("sample"), "100"))
	if err != nil {
		sample = 100
	}

	return debugPage{
		ID:        c.ID,
		Module:    c.ModuleID,
		Supported: c.Data != "",
		Enabled:   u.cfg.Pipeline.LiveShown(),
		Stream:    "/api/v0/web/debug/" + c.ID,
		Filter:    r.FormValue("q"),
		Sample:    min(max(sample, 0), 100),
	}, nil
}
