// Package slim defines divvy-slim, the build for hosts and small clusters.
//
// Invariant: it links no client of Kubernetes, and no library of the OpenTelemetry Collector.
package slim

import (
	"context"
	"errors"
	"log/slog"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/components/discovery"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/components/local"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/prometheus"
	"github.com/divvy-collector/divvy/logs/tail"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Variant returns the parts of divvy-slim.
func Variant() build.Variant {
	return build.Variant{
		Kinds:          listKinds(),
		NewZoneWatcher: func(cfg build.ZoneConfig) build.ZoneWatcher { return fixedZone{cfg.Location} },
		RedirectLog:    func(*slog.Logger) {},
		ServeEditor: func(build.EditorConfig) error {
			return errors.New("divvy-slim has no language server; use the standard build, divvy")
		},
	}
}

// listKinds returns the component types, sorted by name.
func listKinds() []component.Kind {
	tailers := &tail.PositionGroup{}
	return []component.Kind{
		discovery.Deduplicate(),
		discovery.DNS(),
		discovery.File(),
		discovery.HTTP(),
		discovery.Relabel(),
		local.File(),
		local.FileMatch(tailers),
		loki.Echo(),
		loki.Process(),
		loki.Relabel(),
		loki.SourceFile(tailers),
		loki.SourceJournal(),
		loki.SourceSyslog(),
		loki.Write(),
		prometheus.Aggregate(),
		prometheus.Echo(),
		exportercore.Self(),
		exportercore.Unix(),
		prometheus.Relabel(),
		prometheus.RemoteWrite(),
		prometheus.Scrape(),
	}
}

// A fixedZone is a build.ZoneWatcher that knows only the flags.
type fixedZone struct{ location owner.Location }

func (fixedZone) Run(context.Context)        {}
func (z fixedZone) Location() owner.Location { return z.location }
func (fixedZone) IsSettled() bool            { return true }
func (fixedZone) IsDeleted(owner.Key) bool   { return false }
func (fixedZone) Problem() error             { return nil }
