package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzhttp"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/web/ui"
)

// fleetAPI is the prefix under which every node serves the state of the whole fleet: see
// docs/fleet-api.md.
const fleetAPI = "/api/v0/fleet/"

// A Fleet provides the state of all nodes. It is implemented by *report.Reporter.
type Fleet interface {
	ui.Fleet

	// Node returns this node's own report.
	Node() fleet.Node
}

// A dropFinder is a Fleet that finds the targets that rules drop.
type dropFinder interface {
	FindDropped(context.Context, fleet.TargetQuery) targets.Dropped
}

// A shapeSampler is a Fleet that lists the shapes of the series of all nodes.
type shapeSampler interface {
	SampleShapes(context.Context) traffic.Shapes
}

// A surveyor is a Fleet that describes the metrics of all nodes.
type surveyor interface {
	SurveySeries(context.Context, volume.SurveyQuery) (volume.Survey, []fleet.Silent, error)
}

// addScope sends Config.ScopeNote in the header Divvy-Scope.
func (s *Server) addScope(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.cfg.ScopeNote != "" {
			w.Header().Set("Divvy-Scope", s.cfg.ScopeNote)
		}
		next.ServeHTTP(w, r)
	}
}

// registerFleetAPI adds the fleet API to mux: at the root for commands and scripts, and below
// prefix for the UI.
func (s *Server) registerFleetAPI(mux *http.ServeMux, prefix string) {
	if s.cfg.Fleet == nil {
		return
	}

	roots := []string{""}
	if prefix != "" {
		roots = append(roots, prefix)
	}

	for _, root := range roots {
		get := func(name string, query func(r *http.Request) (any, error)) {
			mux.Handle("GET "+root+fleetAPI+name, s.addScope(gzhttp.GzipHandler(s.maskSecrets(jsonHandler(query)))))
		}

		get("status", s.fleetStatus)
		get("node", func(*http.Request) (any, error) { return s.cfg.Fleet.Node(), nil })
		get("coverage", func(r *http.Request) (any, error) { return s.cfg.Fleet.Fleet(r.Context()).Coverage, nil })
		get("events", func(r *http.Request) (any, error) { return s.cfg.Fleet.Events(r.Context()), nil })
		get("targets", s.withCheckedFilters(s.fleetTargets))
		get("owner", s.withCheckedFilters(s.fleetOwner))
		get("target", withTargetParams(s.cfg.Fleet.Detail))
		get("logs", s.withCheckedFilters(s.fleetLogs))

		if accounts, ok := s.cfg.Fleet.(ui.Accounts); ok {
			get("balance", s.withCheckedFilters(func(r *http.Request) (any, error) { return s.fleetBalances(r, accounts) }))
			get("volume", s.withCheckedFilters(func(r *http.Request) (any, error) { return s.fleetVolume(r, accounts) }))
		}

		if reporter, ok := s.cfg.Fleet.(ui.SignalReporter); ok {
			get("signals", func(r *http.Request) (any, error) { return reporter.Signals(r.Context()), nil })
		}

		mux.HandleFunc("GET "+root+fleetAPI+"tap", func(w http.ResponseWriter, r *http.Request) {
			id := strings.Trim(path.Clean("/"+r.FormValue("component")), "/")
			target := url.URL{Path: prefix + tapPath + id, RawQuery: r.URL.RawQuery}
			http.Redirect(w, r, target.String(), http.StatusTemporaryRedirect)
		})
		if t, ok := s.cfg.Fleet.(tapper); ok && root == prefix {
			serve := func(w http.ResponseWriter, r *http.Request) { s.serveTap(w, r, t) }
			mux.HandleFunc("GET "+root+tapPath+"{id...}", s.maskSecrets(serve))
		}

		if s.isAgent() {
			get("summary", s.fleetSummary)
		}
		if s.cfg.Scale != nil {
			mux.HandleFunc("GET "+root+fleetAPI+"scale", s.serveScale)
		}
		if s.cfg.Release != nil {
			serve := jsonHandler(func(r *http.Request) (any, error) { return s.cfg.Release(r.FormValue("target")), nil })
			mux.Handle("POST "+root+fleetAPI+"release", s.maskSecrets(serve))
		}
		if s.cfg.PlanState != nil {
			get("plan-state", func(r *http.Request) (any, error) { return s.cfg.PlanState(r.Context()), nil })
		}
		if sampler, ok := s.cfg.Fleet.(shapeSampler); ok {
			get("plan-shapes", func(r *http.Request) (any, error) { return sampler.SampleShapes(r.Context()), nil })
		}
		if fleet, ok := s.cfg.Fleet.(surveyor); ok {
			// It only reads, but its query is too long for a URL.
			serve := jsonHandler(func(r *http.Request) (any, error) { return s.fleetSurvey(r, fleet) })
			mux.Handle("POST "+root+fleetAPI+"volume-survey", gzhttp.GzipHandler(s.maskSecrets(serve)))
		}
		if follower, ok := s.cfg.Fleet.(ui.Follower); ok {
			get("why", func(r *http.Request) (any, error) {
				return follower.Why(r.Context(), explain.Query{Text: r.FormValue("q"), Line: r.FormValue("line")})
			})
		}
		if trier, ok := s.cfg.Fleet.(ui.Trier); ok {
			get("try", withTargetParams(trier.Try))
		}
	}
}

// jsonHandler serves the result of query as JSON. An unknown target results in 404, and any other
// error in 400.
func jsonHandler(query func(r *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := query(r)
		var missing *targets.UnknownTarget
		switch {
		case err == nil:
			w.Header().Set("Cache-Control", "no-store")
			writeJSON(w, v)
		case errors.As(err, &missing):
			http.Error(w, err.Error(), http.StatusNotFound)
		default:
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	}
}

// serveScale serves the number of nodes that the cluster needs. Without one the status is 503, at
// which an autoscaler changes nothing.
func (s *Server) serveScale(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Cache-Control", "no-store")

	result, err := s.cfg.Scale()
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	writeJSON(w, result)
}

// fleetTargets returns a page of the fleet's targets.
func (s *Server) fleetTargets(r *http.Request) (any, error) {
	q, err := parseTargetQuery(r.URL.Query())
	if err != nil {
		return nil, err
	}
	return s.cfg.Fleet.Targets(r.Context(), q)
}

// fleetOwner returns the targets that match a URL or label matchers.
func (s *Server) fleetOwner(r *http.Request) (any, error) {
	q, err := parseTargetQuery(r.URL.Query())
	if err != nil {
		return nil, err
	}

	q.URL = r.URL.Query().Get("url")
	if q.URL == "" && q.Matchers == "" {
		return nil, fmt.Errorf("name a target: ?url=http://… or ?l={job=\"…\"}")
	}

	page, err := s.cfg.Fleet.Targets(r.Context(), q)
	if err != nil {
		return nil, err
	}

	if finder, ok := s.cfg.Fleet.(dropFinder); ok && page.Matched == 0 {
		page.Dropped = finder.FindDropped(r.Context(), q)
	}
	return page, nil
}

// withTargetParams passes the parameters component and key to query.
func withTargetParams[T any](query func(context.Context, string, owner.Key) (T, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		key, err := strconv.ParseUint(r.FormValue("key"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("key %q is not a number", r.FormValue("key"))
		}
		return query(r.Context(), r.FormValue("component"), owner.Key(key))
	}
}

// fleetLogs returns a page of the fleet's log sources.
func (s *Server) fleetLogs(r *http.Request) (any, error) {
	v := r.URL.Query()
	q := fleet.LogQuery{Text: v.Get("q"), Component: v.Get("component"), Node: v.Get("node"), State: v.Get("state")}
	if err := parseIntParams(v, map[string]*int{"offset": &q.Offset, "limit": &q.Limit}); err != nil {
		return nil, err
	}
	return s.cfg.Fleet.Logs(r.Context(), q)
}

func (s *Server) fleetBalances(r *http.Request, accounts ui.Accounts) (any, error) {
	window, err := time.ParseDuration(cmp.Or(r.FormValue("window"), "1m"))
	if err != nil {
		return nil, fmt.Errorf("window %q is not a duration such as 30s", r.FormValue("window"))
	}

	q := accounting.Query{Component: r.FormValue("component"), Window: window}
	return accounts.Balances(r.Context(), q), nil
}

func (s *Server) fleetVolume(r *http.Request, accounts ui.Accounts) (any, error) {
	q := volume.Query{By: r.FormValue("by"), Selector: r.FormValue("l"), Component: r.FormValue("component")}
	if err := parseIntParams(r.Form, map[string]*int{"limit": &q.Limit}); err != nil {
		return nil, err
	}

	if text := r.FormValue("rules"); text != "" {
		var err error
		if q.Propose, err = strconv.ParseBool(text); err != nil {
			return nil, fmt.Errorf("rules is %q, which is neither true nor false", text)
		}
	}

	v, err := accounts.Volume(r.Context(), q)
	if err == nil && len(v.Tables) == 0 {
		err = checkGrouping(r.Context(), accounts, q)
	}
	return v, err
}

// maxSurveyQueryBytes is enough for volume.MaxRemovals, and fits in a message to a peer.
const maxSurveyQueryBytes = 1 << 20

func (s *Server) fleetSurvey(r *http.Request, fleet surveyor) (any, error) {
	var q volume.SurveyQuery
	if err := json.NewDecoder(io.LimitReader(r.Body, maxSurveyQueryBytes)).Decode(&q); err != nil {
		return nil, fmt.Errorf("read the query: %w", err)
	}
	if err := s.checkComponent(r.Context(), q.Component); err != nil {
		return nil, err
	}

	survey, silent, err := fleet.SurveySeries(r.Context(), q)
	return map[string]any{"survey": survey, "silent": silent}, err
}

// parseTargetQuery parses the filter, order and page of a target list.
func parseTargetQuery(v url.Values) (q fleet.TargetQuery, err error) {
	q = fleet.TargetQuery{
		Text:      v.Get("q"),
		Matchers:  v.Get("l"),
		Component: v.Get("component"),
		Owner:     v.Get("owner"),
		Health:    v.Get("health"),
		Sort:      v.Get("sort"),
	}

	err = parseIntParams(v, map[string]*int{"offset": &q.Offset, "limit": &q.Limit})
	return q, err
}

// parseIntParams parses the named integer parameters. Missing ones are left unchanged.
func parseIntParams(v url.Values, to map[string]*int) (err error) {
	for name, n := range to {
		if text := v.Get(name); text != "" {
			if *n, err = strconv.Atoi(text); err != nil {
				return fmt.Errorf("%s %q is not a number", name, text)
			}
		}
	}
	return nil
}
