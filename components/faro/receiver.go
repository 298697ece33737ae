// Package faro holds the adapter of faro.receiver.
package faro

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"reflect"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/faro"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Receiver returns the component type faro.receiver.
func Receiver() component.Kind {
	return component.Of[receiverArguments, component.None]("faro.receiver", newReceiver).
		As(accounting.RoleSource).Shows(live.Logs).Listens()
}

// A receiver is an HTTP server for the telemetry of browsers.
type receiver struct {
	*adapter.Server
	env     component.Env
	handler *faro.Handler
	source  *logsource.Source
	traces  otel.Outlet

	mapMetrics   *faro.SourceMapMetrics
	mapArguments sourceMapsBlock
	maps         *faro.SourceMaps
}

func newReceiver(env component.Env, a receiverArguments) (_ component.Instance[receiverArguments], err error) {
	r := &receiver{
		env:        env,
		source:     logsource.NewSource(logsource.Config{Live: env.Live, Flow: env.Flow}),
		traces:     otel.Outlet{Live: env.Live, Flow: env.Flow},
		mapMetrics: faro.NewSourceMapMetrics(env.Registry),
	}
	r.handler = faro.NewHandler(faro.Config{
		Source:   r.source,
		Memory:   env.Memory,
		Ledger:   env.Flow.Ledger(),
		Registry: env.Registry,
	})

	routes := map[string]http.Handler{
		"POST /collect":    r.handler,
		"OPTIONS /collect": r.handler,
		"GET /-/ready":     http.HandlerFunc(adapter.ServeReady),
	}
	r.Server, err = adapter.NewServerForRoutes(env, "faro_receiver", a.Server.buildSettings(), routes)
	if err != nil {
		return nil, err
	}
	return r, r.Update(a)
}

// fallbackMaxPayload applies if max_allowed_payload_size is 0.
const fallbackMaxPayload = 100 << 20

// Update keeps the cached source maps unless their block has changed.
func (r *receiver) Update(a receiverArguments) error {
	if err := r.Server.Update(a.Server.buildSettings()); err != nil {
		return err
	}

	if r.maps == nil || !reflect.DeepEqual(a.SourceMaps, r.mapArguments) {
		r.maps = r.newMapStore(a.SourceMaps)
		r.mapArguments = a.SourceMaps
	}

	limit := a.Server.RateLimit
	settings := faro.Settings{
		Labels:          a.Labels,
		JSON:            a.Format == "json",
		APIKey:          string(a.Server.APIKey),
		Origins:         a.Server.Origins,
		SourceMaps:      r.maps,
		MaxBodyBytes:    cmp.Or(int64(a.Server.MaxPayload), fallbackMaxPayload),
		IncludeMetadata: a.Server.IncludeMetadata,
		RateLimit: faro.RateLimit{
			Enabled:   limit.Enabled,
			PerApp:    limit.Strategy == "per_app",
			PerSecond: limit.Rate,
			Burst:     int(min(limit.Burst, math.MaxInt32)),
		},
	}

	var targets otel.Targets
	for _, c := range a.Output.Traces {
		if c.Door != nil {
			targets.Traces = append(targets.Traces, c.Door)
			settings.ConsumeTraces = r.traces.Traces
		}
	}

	r.traces.Set(targets)
	r.source.SetRoute(logsource.Route{Next: logs.Fanout(loki.Sinks(a.Output.Logs)), RulesSetTenant: true})
	r.handler.Update(settings)
	return nil
}

func (r *receiver) newMapStore(a sourceMapsBlock) *faro.SourceMaps {
	cfg := faro.SourceMapConfig{
		Timeout:  a.Timeout,
		TTL:      a.Cache.TTL,
		ErrorTTL: a.Cache.ErrorTTL,
		Metrics:  r.mapMetrics,
		Memory:   r.env.Memory,
		Ledger:   r.env.Flow.Ledger(),
	}

	if a.Download {
		cfg.Origins = a.Origins
	}
	for _, l := range a.Locations {
		cfg.Locations = append(cfg.Locations, faro.SourceMapLocation(l))
	}
	return faro.NewSourceMaps(cfg)
}

// Run serves until ctx is done and the requests in progress have their responses.
func (r *receiver) Run(ctx context.Context) error {
	r.Server.Run(ctx)
	return nil
}

// Sources implements component.Reader.
func (r *receiver) Sources() []status.Source {
	return []status.Source{r.DescribeSource(r.source.Lines())}
}
