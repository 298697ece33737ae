package ui

import (
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// targetPage is the model of a target's page.
type targetPage struct {
	targetRow
	Asked   string // the node that serves the page
	Plots   []plot
	Scrapes []status.Scrape // the latest first
	Failed  int             // number of failed Scrapes
	Came    []labelPair     // target labels as the scrape component received them
	Series  []labelChange   // labels of its series, compared with Came
	Ways    []relabelTrace  // relabelling in upstream components

	CanTry bool // other nodes can fetch it
	Trials []targets.Trial
}

func (u *UI) targetModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	l := newPageURL(r)
	key, err := strconv.ParseUint(l.Get("key"), 10, 64)
	if err != nil || l.Get("component") == "" {
		return nil, pageErrorf(http.StatusBadRequest, "A target is identified by its component and its numeric key.")
	}

	d, err := u.cfg.Fleet.DetailOfCopy(r.Context(), l.Get("component"), owner.Key(key), l.Get("node"))
	if err != nil {
		return nil, pageErrorf(http.StatusNotFound, "%s.", capitalise(err.Error()))
	}
	page := describeTarget(d, u.cfg.Fleet.Fleet(r.Context()))

	trier, ok := u.cfg.Fleet.(Trier)
	page.CanTry = ok && !d.Own && len(d.Known) > 1
	if page.CanTry && l.Get("try") != "" {
		if page.Trials, err = trier.Try(r.Context(), d.Component, d.Key); err != nil {
			return nil, pageErrorf(http.StatusNotFound, "%s.", capitalise(err.Error()))
		}
	}
	return page, nil
}

// capitalise converts the first letter of text to upper case.
func capitalise(text string) string {
	if text == "" {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// describeTarget returns the page about a target of the fleet f.
func describeTarget(d targets.Detail, f fleet.Status) targetPage {
	page := targetPage{
		Placement: d.Placement,
		Self:      d.Owner == f.Asked,
		Nodes:     len(f.Nodes),
		Asked:     f.Asked,
		Scrapes:   slices.Clone(d.Scrapes),
		Came:      labelPairs(d.Discovered),
		Series:    diffLabels(d.Discovered, d.Labels),
		Plots:     scrapePlots(d.Scrapes),
	}
	slices.Reverse(page.Scrapes)

	// The owner's scrape history may be newer than the fleet's target list.
	if len(page.Scrapes) > 0 && page.Scrapes[0].At.After(page.At) {
		page.Scrape = page.Scrapes[0]
	}

	for _, s := range d.Scrapes {
		if s.Err != "" {
			page.Failed++
		}
	}
	for _, r := range d.Relabellings {
		page.Ways = append(page.Ways, newRelabelTrace(r))
	}
	return page
}

// scrapePlots plots the durations and sample counts of recent scrapes. Failed scrapes form a
// separate series, so that they stand out.
func scrapePlots(scrapes []status.Scrape) []plot {
	if len(scrapes) == 0 {
		return nil
	}

	var times []time.Time
	var succeeded, failed, exposed, kept []float64
	anyFailed := false
	for _, s := range scrapes {
		times = append(times, s.At)
		good, bad := s.Duration.Seconds(), math.NaN()
		if s.Err != "" { // NaN is a gap: each scrape is in only one series
			good, bad = bad, good
			anyFailed = true
		}
		succeeded = append(succeeded, good)
		failed = append(failed, bad)
		exposed = append(exposed, float64(s.Samples))
		kept = append(kept, float64(s.Kept))
	}

	durations := plot{ID: "plot-duration", Title: "Duration", Unit: "seconds", Times: times}
	durations.Curves = []plotSeries{{Name: "took", Values: succeeded, Points: true}}
	if anyFailed {
		failures := plotSeries{Name: "failed after", Values: failed, Tone: "bad", Points: true}
		durations.Curves = append(durations.Curves, failures)
	}

	samples := plot{ID: "plot-samples", Title: "Samples", Times: times}
	samples.Curves = []plotSeries{{Name: "exposed", Values: exposed}}
	if !slices.Equal(exposed, kept) {
		samples.Curves = append(samples.Curves, plotSeries{Name: "kept", Values: kept})
	}
	return []plot{durations, samples}
}
