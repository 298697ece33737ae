//go:build mongodb

package mongodb

import (
	"context"
	"log/slog"
	"unsafe"

	_ "github.com/percona/mongodb_exporter/exporter" // defines the functions below
	"github.com/prometheus/client_golang/prometheus"
	"go.mongodb.org/mongo-driver/mongo"
)

// This file declares unexported functions of the exporter. The compiler does not check their
// signatures or the two types below, which must match the version in go.mod.
// TestDeclarationsAreForTheLinkedVersion fails after an upgrade.

// A buildInfo has the layout of the exporter's type.
type buildInfo struct {
	Version, PerconaVersion string
	VersionNumbers          []int
	Edition, Vendor         string
	Modules                 []string
}

// A labelSource has the methods of the exporter's interface labelsGetter.
type labelSource interface {
	baseLabels() map[string]string
	loadLabels(context.Context) error
}

// A topology is the exporter's topologyInfo as a labelSource.
type topology struct{ info unsafe.Pointer }

func (t topology) baseLabels() map[string]string { return copyTopologyLabels(t.info) }

func (t topology) loadLabels(ctx context.Context) error { return loadTopologyLabels(t.info, ctx) }

//go:linkname newTopologyInfo github.com/percona/mongodb_exporter/exporter.newTopologyInfo
func newTopologyInfo(ctx context.Context, client *mongo.Client, log *slog.Logger) unsafe.Pointer

//go:linkname copyTopologyLabels github.com/percona/mongodb_exporter/exporter.(*topologyInfo).baseLabels
func copyTopologyLabels(unsafe.Pointer) map[string]string

//go:linkname loadTopologyLabels github.com/percona/mongodb_exporter/exporter.(*topologyInfo).loadLabels
func loadTopologyLabels(unsafe.Pointer, context.Context) error

//go:linkname fetchNodeType github.com/percona/mongodb_exporter/exporter.getNodeType
func fetchNodeType(ctx context.Context, client *mongo.Client) (string, error)

//go:linkname fetchBuildInfo github.com/percona/mongodb_exporter/exporter.retrieveMongoDBBuildInfo
func fetchBuildInfo(ctx context.Context, client *mongo.Client, log *slog.Logger) (buildInfo, error)

//go:linkname newGeneral github.com/percona/mongodb_exporter/exporter.newGeneralCollector
func newGeneral(ctx context.Context, client *mongo.Client, nodeType string, log *slog.Logger) unsafe.Pointer

//go:linkname collectGeneral github.com/percona/mongodb_exporter/exporter.(*generalCollector).collect
func collectGeneral(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newCollStats github.com/percona/mongodb_exporter/exporter.newCollectionStatsCollector
func newCollStats(ctx context.Context, client *mongo.Client, log *slog.Logger, discover bool, t labelSource, collections []string, details bool) unsafe.Pointer

//go:linkname collectCollStats github.com/percona/mongodb_exporter/exporter.(*collstatsCollector).collect
func collectCollStats(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newIndexStats github.com/percona/mongodb_exporter/exporter.newIndexStatsCollector
func newIndexStats(ctx context.Context, client *mongo.Client, log *slog.Logger, discover, renameDescending bool, t labelSource, collections []string) unsafe.Pointer

//go:linkname collectIndexStats github.com/percona/mongodb_exporter/exporter.(*indexstatsCollector).collect
func collectIndexStats(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newDiagnostic github.com/percona/mongodb_exporter/exporter.newDiagnosticDataCollector
func newDiagnostic(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool, t labelSource, b buildInfo) unsafe.Pointer

//go:linkname collectDiagnostic github.com/percona/mongodb_exporter/exporter.(*diagnosticDataCollector).collect
func collectDiagnostic(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newDBStats github.com/percona/mongodb_exporter/exporter.newDBStatsCollector
func newDBStats(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool, t labelSource, databases []string, freeStorage bool) unsafe.Pointer

//go:linkname collectDBStats github.com/percona/mongodb_exporter/exporter.(*dbstatsCollector).collect
func collectDBStats(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newCurrentOp github.com/percona/mongodb_exporter/exporter.newCurrentopCollector
func newCurrentOp(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool, t labelSource, slowTime string) unsafe.Pointer

//go:linkname collectCurrentOp github.com/percona/mongodb_exporter/exporter.(*currentopCollector).collect
func collectCurrentOp(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newProfile github.com/percona/mongodb_exporter/exporter.newProfileCollector
func newProfile(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool, t labelSource, seconds int) unsafe.Pointer

//go:linkname collectProfile github.com/percona/mongodb_exporter/exporter.(*profileCollector).collect
func collectProfile(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newTop github.com/percona/mongodb_exporter/exporter.newTopCollector
func newTop(ctx context.Context, client *mongo.Client, log *slog.Logger, t labelSource) unsafe.Pointer

//go:linkname collectTop github.com/percona/mongodb_exporter/exporter.(*topCollector).collect
func collectTop(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newReplicaStatus github.com/percona/mongodb_exporter/exporter.newReplicationSetStatusCollector
func newReplicaStatus(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool, t labelSource) unsafe.Pointer

//go:linkname collectReplicaStatus github.com/percona/mongodb_exporter/exporter.(*replSetGetStatusCollector).collect
func collectReplicaStatus(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newReplicaConfig github.com/percona/mongodb_exporter/exporter.newReplicationSetConfigCollector
func newReplicaConfig(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool, t labelSource) unsafe.Pointer

//go:linkname collectReplicaConfig github.com/percona/mongodb_exporter/exporter.(*replSetGetConfigCollector).collect
func collectReplicaConfig(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newShards github.com/percona/mongodb_exporter/exporter.newShardsCollector
func newShards(ctx context.Context, client *mongo.Client, log *slog.Logger, compatible bool) unsafe.Pointer

//go:linkname collectShards github.com/percona/mongodb_exporter/exporter.(*shardsCollector).collect
func collectShards(unsafe.Pointer, chan<- prometheus.Metric)

//go:linkname newFCV github.com/percona/mongodb_exporter/exporter.newFeatureCompatibilityCollector
func newFCV(ctx context.Context, client *mongo.Client, log *slog.Logger) unsafe.Pointer

//go:linkname collectFCV github.com/percona/mongodb_exporter/exporter.(*featureCompatibilityCollector).collect
func collectFCV(unsafe.Pointer, chan<- prometheus.Metric)
