package loki

import (
	"net/http"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceFirehose returns the component type loki.source.awsfirehose.
func SourceFirehose() component.Kind {
	return component.Of[firehoseArguments, component.None]("loki.source.awsfirehose", newSourceFirehose).
		As(accounting.RoleSource).Shows(live.Logs).Listens()
}

type firehoseArguments struct {
	AccessKey alloytypes.Secret `alloy:"access_key,attr,optional"`
	Drain     drainArguments    `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *firehoseArguments) SetToDefault() { *a = firehoseArguments{Drain: newDrainArguments()} }

// Validate reports all invalid arguments.
func (a *firehoseArguments) Validate() error { return a.Drain.validate() }

type sourceFirehose struct {
	drain
	handler *receive.Firehose
}

func newSourceFirehose(env component.Env, a firehoseArguments) (component.Instance[firehoseArguments], error) {
	cfg := newDrainConfig(env, "loki_source_awsfirehose_entries_written")
	handler := receive.NewFirehose(cfg)
	routes := map[string]http.Handler{"POST /awsfirehose/api/v1/push": handler}
	server, err := adapter.NewServerForRoutes(env, "loki_source_awsfirehose", a.Drain.buildSettings(), routes)
	if err != nil {
		return nil, err
	}

	s := &sourceFirehose{drain{server, cfg.Source}, handler}
	return s, s.Update(a)
}

// Update implements component.Instance.
func (s *sourceFirehose) Update(a firehoseArguments) error {
	if err := s.applyArguments(a.Drain, logsource.Route{RulesSetTenant: true}); err != nil {
		return err
	}
	s.handler.SetAccessKey(string(a.AccessKey))
	return nil
}
