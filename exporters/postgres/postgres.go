// Package postgres exports the metrics of PostgreSQL servers, using the collectors of
// postgres_exporter.
//
// There are two generations of collectors. The older ones query all databases and keep their
// connections; the newer ones query the first database over a new connection for each scrape.
package postgres

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus-community/postgres_exporter/collector"
	"github.com/prometheus-community/postgres_exporter/exporter"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/exporters/globalflags"
)

// globalFlags are the flags of postgres_exporter. Collectors read them when they are created.
var globalFlags = globalflags.New()

// Settings select the servers and their metrics.
type Settings struct {
	Sources    []string // data source names, as URLs or "key=value …"; at least one
	Collectors []string // the newer collectors to enable; nil: the defaults

	WithoutDefaults bool   // export only pg_settings and the results of Queries
	WithoutSettings bool   // omit pg_settings
	Queries         string // a file with custom queries; empty: none

	Discover bool     // query all databases of the servers
	Only     []string // the discovered databases to include; empty: all
	Without  []string

	Statements Statements
}

// Statements are the settings of the collector stat_statements.
type Statements struct {
	WithText         bool
	Length, Limit    uint
	WithoutDatabases []string
	WithoutUsers     []string
}

// An Exporter collects the metrics of servers. It is safe for concurrent use. The caller must close
// it.
type Exporter struct {
	older *exporter.Exporter
	newer *collector.PostgresCollector // nil: none
}

// New returns an Exporter. It does not connect.
func New(s Settings, log *slog.Logger) (*Exporter, error) {
	sources := make([]string, len(s.Sources))
	for i, source := range s.Sources {
		var err error
		if sources[i], err = normaliseSource(source); err != nil {
			return nil, fmt.Errorf("data source %d: %w", i+1, err)
		}
	}

	var excluded []string
	if s.Discover {
		excluded = s.Without
	}
	e := &Exporter{older: exporter.NewExporter(sources, log,
		exporter.DisableDefaultMetrics(s.WithoutDefaults),
		exporter.DisableSettingsMetrics(s.WithoutSettings),
		exporter.AutoDiscoverDatabases(s.Discover),
		exporter.WithUserQueriesPath(s.Queries),
		exporter.ExcludeDatabases(excluded),
		exporter.IncludeDatabases(strings.Join(s.Only, ",")),
		exporter.WithMetricPrefix("pg"),
	)}
	if s.WithoutDefaults {
		return e, nil
	}

	defer globalFlags.Use(s.Statements.buildFlags())()
	var err error
	if e.newer, err = collector.NewPostgresCollector(log, excluded, sources[0], nil); err != nil {
		return nil, err
	}

	e.newer.Collectors = map[string]collector.Collector{}
	names := s.Collectors
	if len(names) == 0 {
		names = onByDefault
	}

	for _, name := range names {
		build := constructors[name]
		if build == nil {
			return nil, fmt.Errorf("there is no collector %q: use some of %s", name, strings.Join(Names(), ", "))
		}
		c, err := build(log.With("collector", name), excluded)
		if err != nil {
			return nil, fmt.Errorf("collector %s: %w", name, err)
		}
		e.newer.Collectors[name] = guardCollector(c.Update)
	}
	return e, nil
}

func (s Statements) buildFlags() map[string][]string {
	const prefix = "collector.stat_statements."
	return map[string][]string{
		prefix + "include_query":     {strconv.FormatBool(s.WithText)},
		prefix + "query_length":      {strconv.FormatUint(uint64(s.Length), 10)},
		prefix + "limit":             {strconv.FormatUint(uint64(s.Limit), 10)},
		prefix + "exclude_databases": {strings.Join(s.WithoutDatabases, ",")},
		prefix + "exclude_users":     {strings.Join(s.WithoutUsers, ",")},
	}
}

// Within returns the collectors for one scrape with the given timeout.
func (e *Exporter) Within(timeout time.Duration) []prometheus.Collector {
	if e.newer == nil {
		return []prometheus.Collector{e.older}
	}
	newer := *e.newer
	newer.CollectionTimeout = timeout
	return []prometheus.Collector{e.older, newer}
}

// Close closes all connections.
func (e *Exporter) Close() { e.older.CloseServers() }
