//go:build mongodb

package mongodb

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"unsafe"

	"github.com/prometheus/client_golang/prometheus"
	"go.mongodb.org/mongo-driver/mongo"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// A collector is one of the exporter's collectors, or the PBM collector.
type collector struct {
	name    string // the name of the argument that enables it
	collect func(unsafe.Pointer, chan<- prometheus.Metric)
	state   unsafe.Pointer // nil for the PBM collector, which sends only valid metrics
}

// sendMetrics sends the collector's metrics to ch. It drops the nil that the exporter sends for a
// label value that is not UTF-8.
func (c collector) sendMetrics(ch chan<- prometheus.Metric) {
	if c.state == nil {
		c.collect(nil, ch)
		return
	}
	for m := range supervise.Iterate(func(all chan<- prometheus.Metric) { c.collect(c.state, all) }) {
		if m != nil {
			ch <- m
		}
	}
}

// A collectorList runs its collectors in order. A panic fails only the collector that causes it.
type collectorList struct {
	collectors []collector
	log        *slog.Logger
}

// Describe sends no descriptors, because the responses determine the metrics.
func (collectorList) Describe(chan<- *prometheus.Desc) {}

func (l collectorList) Collect(ch chan<- prometheus.Metric) {
	for _, c := range l.collectors {
		if err := supervise.Catch(func() error { c.sendMetrics(ch); return nil }); err != nil {
			l.log.Error("collector failed", "collector", c.name, "err", err)
		}
	}
}

// filterNames has the value of the parameter collect[] for each argument that it can disable.
var filterNames = map[string]string{
	"enable_coll_stats": "collstats", "enable_index_stats": "indexstats", "enable_diagnostic_data": "diagnosticdata",
	"enable_db_stats": "dbstats", "enable_currentop_metrics": "currentopmetrics", "enable_profile": "profile",
	"enable_top_metrics": "topmetrics", "enable_replicaset_status": "replicasetstatus", "enable_replicaset_config": "replicasetconfig",
	"enable_shards": "shards", "enable_pbm_metrics": "pbm",
}

// selectCollectors returns s without the collectors that the request excludes.
func selectCollectors(s Settings, r *http.Request) Settings {
	if wanted := r.URL.Query()["collect[]"]; len(wanted) > 0 {
		s.Collectors = maps.Clone(s.Collectors)
		for argument, name := range filterNames {
			if !slices.Contains(wanted, name) {
				delete(s.Collectors, argument)
			}
		}
	}
	return s
}

// profileSeconds is the period in which the profile collector counts slow queries.
const profileSeconds = 30

// buildCollectors returns the enabled collectors that apply to the server. Without a client,
// the only collector reports that the server is down.
func buildCollectors(ctx context.Context, client *mongo.Client, s connector, log *slog.Logger) []collector {
	if client == nil {
		return []collector{{"general", collectGeneral, newGeneral(ctx, nil, "", log)}}
	}
	t := topology{newTopologyInfo(ctx, client, log)}
	node, err := fetchNodeType(ctx, client)
	if err != nil {
		log.Error("cannot get the node type", "err", err)
	}
	build, err := fetchBuildInfo(ctx, client, log)
	if err != nil {
		log.Warn("cannot get the build information", "err", err)
	}
	list := []collector{{"general", collectGeneral, newGeneral(ctx, client, node, log)}}
	add := func(applies bool, c collector) {
		if applies && s.Collectors[c.name] {
			list = append(list, c)
		}
	}
	isRouter, hasData := node == "mongos", node != "arbiter"
	storesData := hasData && !isRouter
	add(hasData && s.Discover, collector{"enable_coll_stats", collectCollStats, newCollStats(ctx, client, log, true, t, nil, false)})
	add(hasData && s.Discover, collector{"enable_index_stats", collectIndexStats, newIndexStats(ctx, client, log, true, false, t, nil)})
	if name := "enable_diagnostic_data"; s.Collectors[name] { // its constructor sends a request
		add(true, collector{name, collectDiagnostic, newDiagnostic(ctx, client, log, s.Compatible, t, build)})
	}
	add(hasData, collector{"enable_db_stats", collectDBStats, newDBStats(ctx, client, log, s.Compatible, t, nil, s.Collectors["enable_db_stats_free_storage"])})
	add(storesData, collector{"enable_currentop_metrics", collectCurrentOp, newCurrentOp(ctx, client, log, s.Compatible, t, s.SlowOperation.String())})
	add(storesData, collector{"enable_profile", collectProfile, newProfile(ctx, client, log, s.Compatible, t, profileSeconds)})
	add(storesData, collector{"enable_top_metrics", collectTop, newTop(ctx, client, log, t)})
	add(storesData, collector{"enable_replicaset_status", collectReplicaStatus, newReplicaStatus(ctx, client, log, s.Compatible, t)})
	add(!isRouter, collector{"enable_replicaset_config", collectReplicaConfig, newReplicaConfig(ctx, client, log, s.Compatible, t)})
	add(isRouter, collector{"enable_shards", collectShards, newShards(ctx, client, log, s.Compatible)})
	add(storesData, collector{"enable_fcv", collectFCV, newFCV(ctx, client, log)})
	pbm := pbmCollector{s, client, log.With("collector", "pbm")}
	add(hasData, collector{"enable_pbm_metrics", func(_ unsafe.Pointer, ch chan<- prometheus.Metric) { pbm.collect(ctx, ch) }, nil})
	return list
}
