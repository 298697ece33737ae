// Package mysql exports the metrics of a MySQL or MariaDB server, using the collectors of
// mysqld_exporter.
//
// The collectors read process-wide flags whenever they collect, so exporters with different
// settings collect one at a time. Timeouts on every connection keep a hung server from blocking the
// others for longer than its own scrape timeout.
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

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/exporters/globalflags"
)

// globalFlags are the flags of all collectors in this process.
var globalFlags = globalflags.New()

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

// Names returns the sorted names of all collectors.
func Names() []string { return slices.Sorted(maps.Keys(scrapers)) }

// Settings select the server and its metrics.
type Settings struct {
	Source     string // the data source name, in the driver's format
	Collectors []string
	Flags      map[string][]string // mysqld_exporter's flags that differ from their defaults

	LockWait      time.Duration // the table lock timeout, in whole seconds; 0: the server's
	SlowLogFilter bool          // keep scrapes out of the slow query log; MariaDB only

	WithoutSchemas []string // schemas whose statements are excluded
}

// An Exporter collects the metrics of a server. It is safe for concurrent use.
type Exporter struct {
	settings Settings
	source   *mysql.Config
	scrapers []collector.Scraper
	log      *slog.Logger
}

// Instance returns a data source name without credentials: NETWORK(ADDRESS)/DATABASE.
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

// Within returns the collector for one scrape with the given timeout.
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

// A flagScopedCollector keeps the flags of its settings in effect while it collects.
type flagScopedCollector struct {
	Settings
	prometheus.Collector
}

// Collect waits for collectors with different flags to finish, and then collects.
func (c flagScopedCollector) Collect(ch chan<- prometheus.Metric) {
	defer globalFlags.Use(c.Flags)()

	if len(c.WithoutSchemas) == 0 {
		c.Collector.Collect(ch)
		return
	}

	for m := range supervise.Iterate(c.Collector.Collect) {
		if !c.isExcluded(m) {
			ch <- m
		}
	}
}

// isExcluded reports whether m describes a statement in an excluded schema.
func (s Settings) isExcluded(m prometheus.Metric) bool {
	var sample dto.Metric
	if !strings.Contains(m.Desc().String(), `"mysql_perf_schema_events_statements_`) || m.Write(&sample) != nil {
		return false
	}
	return slices.ContainsFunc(sample.GetLabel(), func(l *dto.LabelPair) bool {
		return l.GetName() == "schema" && slices.Contains(s.WithoutSchemas, l.GetValue())
	})
}
