package postgres

import (
	"log/slog"
	"maps"
	"reflect"
	"slices"

	"github.com/prometheus-community/postgres_exporter/collector"
)

// A constructor creates a collector that ignores the excluded databases.
type constructor func(log *slog.Logger, excluded []string) (collector.Collector, error)

// constructors holds postgres_exporter's constructors by collector name. The exporter itself would
// create each collector once per process, with the settings of the first caller.
var constructors = map[string]constructor{
	"buffercache_summary":       adaptConstructor(collector.NewBuffercacheSummaryCollector),
	"database":                  adaptConstructor(collector.NewPGDatabaseCollector),
	"database_wraparound":       adaptConstructor(collector.NewPGDatabaseWraparoundCollector),
	"locks":                     adaptConstructor(collector.NewPGLocksCollector),
	"long_running_transactions": adaptConstructor(collector.NewPGLongRunningTransactionsCollector),
	"postmaster":                adaptConstructor(collector.NewPGPostmasterCollector),
	"process_idle":              adaptConstructor(collector.NewPGProcessIdleCollector),
	"replication":               adaptConstructor(collector.NewPGReplicationCollector),
	"replication_slot":          adaptConstructor(collector.NewPGReplicationSlotCollector),
	"roles":                     adaptConstructor(collector.NewPGRolesCollector),
	"stat_activity_autovacuum":  adaptConstructor(collector.NewPGStatActivityAutovacuumCollector),
	"stat_bgwriter":             adaptConstructor(collector.NewPGStatBGWriterCollector),
	"stat_checkpointer":         adaptConstructor(collector.NewPGStatCheckpointerCollector),
	"stat_database":             adaptConstructor(collector.NewPGStatDatabaseCollector),
	"stat_progress_vacuum":      adaptConstructor(collector.NewPGStatProgressVacuumCollector),
	"stat_statements":           adaptConstructor(collector.NewPGStatStatementsCollector),
	"stat_user_tables":          adaptConstructor(collector.NewPGStatUserTablesCollector),
	"stat_wal_receiver":         adaptConstructor(collector.NewPGStatWalReceiverCollector),
	"statio_user_indexes":       adaptConstructor(collector.NewPGStatioUserIndexesCollector),
	"statio_user_tables":        adaptConstructor(collector.NewPGStatIOUserTablesCollector),
	"wal":                       adaptConstructor(collector.NewPGWALCollector),
	"xlog_location":             adaptConstructor(collector.NewPGXlogLocationCollector),
}

// onByDefault are the collectors that run unless others are named.
var onByDefault = []string{
	"database", "locks", "replication", "replication_slot", "roles", "stat_bgwriter",
	"stat_database", "stat_progress_vacuum", "stat_user_tables", "statio_user_tables", "wal",
}

// Names returns the sorted names of all collectors.
func Names() []string { return slices.Sorted(maps.Keys(constructors)) }

// adaptConstructor adapts a constructor of postgres_exporter. Its parameter is an unexported struct
// C, so the fields are set by name; a test builds every collector.
func adaptConstructor[C any](build func(C) (collector.Collector, error)) constructor {
	return func(log *slog.Logger, excluded []string) (collector.Collector, error) {
		var c C
		fields := reflect.ValueOf(&c).Elem()
		*(**slog.Logger)(fields.FieldByName("logger").Addr().UnsafePointer()) = log
		*(*[]string)(fields.FieldByName("excludeDatabases").Addr().UnsafePointer()) = excluded
		return build(c)
	}
}
