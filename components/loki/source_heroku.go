package loki

import (
	"errors"
	"net/http"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceHeroku returns the component type loki.source.heroku.
func SourceHeroku() component.Kind {
	return component.Of[herokuArguments, component.None]("loki.source.heroku", newSourceHeroku).
		As(accounting.RoleSource).Shows(live.Logs).Listens()
}

type herokuArguments struct {
	Labels map[string]string `alloy:"labels,attr,optional"`
	Drain  drainArguments    `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *herokuArguments) SetToDefault() { *a = herokuArguments{Drain: newDrainArguments()} }

// Validate reports all invalid arguments.
func (a *herokuArguments) Validate() error {
	return errors.Join(a.Drain.validate(), CheckLabels(a.Labels))
}

type sourceHeroku struct{ drain }

func newSourceHeroku(env component.Env, a herokuArguments) (component.Instance[herokuArguments], error) {
	cfg := newDrainConfig(env, "loki_source_heroku_drain_entries_total")
	routes := map[string]http.Handler{
		"POST /heroku/api/v1/drain": receive.NewHeroku(cfg),
		"GET /healthy":              http.HandlerFunc(adapter.ServeReady),
	}
	server, err := adapter.NewServerForRoutes(env, "loki_source_heroku_drain_target", a.Drain.buildSettings(), routes)
	if err != nil {
		return nil, err
	}

	s := &sourceHeroku{drain{server, cfg.Source}}
	return s, s.Update(a)
}

// Update implements component.Instance.
func (s *sourceHeroku) Update(a herokuArguments) error {
	return s.applyArguments(a.Drain, logsource.Route{Labels: a.Labels})
}
