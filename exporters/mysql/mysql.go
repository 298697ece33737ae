// Package mysql tells about a MySQL or MariaDB server, with the collectors of
// mysqld_exporter.
//
// Those read their settings from flags of the process whenever they collect. So exporters
// with other settings take turns, and a limit on every connection makes sure that a server
// that hangs keeps the others waiting for no longer than its own scrape may take.
package mysql

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/mysqld_exporter/collector"

	"github.com/divvy-collector/divvy/exporters/flags"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// globalFlags are the flags of all collectors in this process.
var globalFlags = flags.New()

// scrapers are the collectors by name.
var scrapers = func() map[string]collector.Scraper {
	out := map[string]collector.Scraper{}
	for _, s := range []collector.Scraper{
		collector.ScrapeAutoIncrementColumns{}, collector.ScrapeBinlogSize{}, collector.ScrapeClientStat{},
		collector.ScrapeEngineInnodbStatus{}, collector.ScrapeEngineTokudbStatus{}, collector.ScrapeGlobalStatus{},
		collector.ScrapeGlobalVariables{}, collector.ScrapeHeartbeat{}, collector.ScrapeInfoSchemaInnodbTablespaces{},
		collector.ScrapeInnodbCmp{}, collector.ScrapeInnodbCmpMem{}, collector.ScrapeInnodbMetrics{},
		collector.ScrapePerfEventsStatements{}, collector.ScrapePerfEventsStatementsSum{}, collector.ScrapePerfEventsWaits{},
		collector.ScrapePerfFileEvents{}, collector.ScrapePerfFileInstances{}, collector.ScrapePerfIndexIOWaits{},
		collector.ScrapePerfMemoryEvents{}, collector.ScrapePerfReplicationApplierStatsByWorker{},
		collector.ScrapePerfReplicationGroupMemberStats{}, collector.ScrapePerfReplicationGroupMembers{},
		collector.ScrapePerfTableIOWaits{}, collector.ScrapePerfTableLockWaits{}, collector.ScrapeProcesslist{},
		collector.ScrapeQueryResponseTime{}, collector.ScrapeReplicaHost{}, collector.ScrapeRocksDBPerfContext{},
		collector.ScrapeSchemaStat{}, collector.ScrapeSlaveHosts{}, collector.ScrapeSlaveStatus{}, collector.ScrapeSysUserSummary{},
		collector.ScrapeTableSchema{}, collector.ScrapeTableStat{}, collector.ScrapeUser{}, collector.ScrapeUserStat{},
	} {
		out[s.Name()] = guardScraper(s, s.Scrape)
	}
	return out
}()

// Names returns the collectors that there are, sorted.
func Names() []string { return slices.Sorted(maps.Keys(scrapers)) }

// Settings say what is told about which server.
type Settings struct {
	Source     string // where to connect, as the driver has it
	Collectors []string
	Flags      map[string][]string // of mysqld_exporter, where they differ from its defaults

	LockWait      time.Duration // longest wait for locks of tables, in whole seconds; 0: the server's
	SlowLogFilter bool          // keep scrapes out of the log of slow queries; MariaDB only

	WithoutSchemas []string // whose statements are left out
}

// An Exporter tells about a server. Any number of goroutines may use it.
type Exporter struct {
	settings Settings
	source   *mysql.Config
	scrapers []collector.Scraper
	log      *slog.Logger
}

// Instance returns a source without what is secret: NETWORK(ADDRESS)/DATABASE.
func Instance(source string) (string, error) {
	c, err := mysql.ParseDSN(source)
	if err != nil {
		return "", errors.New("this does not look like user:password@tcp(host:3306)/")
	}
	return fmt.Sprintf("%s(%s)/%s", c.Net, c.Addr, c.DBName), nil
}

// New returns an Exporter. It does not connect.
func New(s Settings, log *slog.Logger) (*Exporter, error) {
	if _, err := Instance(s.Source); err != nil {
		return nil, err
	}
	e := &Exporter{settings: s, log: log}
	e.source, _ = mysql.ParseDSN(s.Source)
	for _, name := range s.Collectors {
		if scrapers[name] == nil {
			return nil, fmt.Errorf("there is no collector %q: use some of %s", name, strings.Join(Names(), ", "))
		}
		e.scrapers = append(e.scrapers, scrapers[name])
	}
	return e, nil
}

// Within returns the collector for a scrape that takes no longer than patience.
func (e *Exporter) Within(ctx context.Context, timeout time.Duration) prometheus.Collector {
	source := e.source.Clone()
	for _, limit := range []*time.Duration{&source.Timeout, &source.ReadTimeout, &source.WriteTimeout} {
		if *limit == 0 || *limit > timeout {
			*limit = timeout
		}
	}
	return flagScopedCollector{e.settings, collector.New(ctx, source.FormatDSN(), e.scrapers, e.log,
		collector.EnableLockWaitTimeout(e.settings.LockWait > 0),
		collector.SetLockWaitTimeout(int(e.settings.LockWait/time.Second)),
		collector.SetSlowLogFilter(e.settings.SlowLogFilter))}
}

// A flagScopedCollector is a collector that wants the flags of its settings to be in force meanwhile.
type flagScopedCollector struct {
	Settings
	prometheus.Collector
}

// Collect waits until nobody collects with other flags.
func (t flagScopedCollector) Collect(ch chan<- prometheus.Metric) {
	defer globalFlags.Use(t.Flags)()
	if len(t.WithoutSchemas) == 0 {
		t.Collector.Collect(ch)
		return
	}
	for m := range supervise.Iterate(t.Collector.Collect) {
		if !t.isExcluded(m) {
			ch <- m
		}
	}
}

// isExcluded reports whether a metric is about a statement in a schema that is left out.
func (s Settings) isExcluded(m prometheus.Metric) bool {
	var sample dto.Metric
	if !strings.Contains(m.Desc().String(), `"mysql_perf_schema_events_statements_`) || m.Write(&sample) != nil {
		return false
	}
	return slices.ContainsFunc(sample.GetLabel(), func(l *dto.LabelPair) bool {
		return l.GetName() == "schema" && slices.Contains(s.WithoutSchemas, l.GetValue())
	})
}
