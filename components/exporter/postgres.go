package exporter

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/postgres"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Postgres returns the component type prometheus.exporter.postgres.
func Postgres() component.Kind {
	return exportercore.NewKind("postgres", openPostgres, component.NamesSharedInstance)
}

type postgresArguments struct {
	// Sources are URLs or "key=value …". The collectors in Collectors query only the first source.
	Sources    []alloytypes.Secret `alloy:"data_source_names,attr,optional"`
	Collectors []string            `alloy:"enabled_collectors,attr,optional"` // empty: the default collectors
	Queries    string              `alloy:"custom_queries_config_path,attr,optional"`

	DisableDefaults bool `alloy:"disable_default_metrics,attr,optional"`
	DisableSettings bool `alloy:"disable_settings_metrics,attr,optional"`

	AutoDiscovery struct {
		Enabled bool     `alloy:"enabled,attr,optional"`
		Allow   []string `alloy:"database_allowlist,attr,optional"`
		Deny    []string `alloy:"database_denylist,attr,optional"`
	} `alloy:"autodiscovery,block,optional"`

	Statements struct {
		WithText         bool     `alloy:"include_query,attr,optional"`
		Length           uint     `alloy:"query_length,attr,optional"`
		Limit            uint     `alloy:"limit,attr,optional"`
		ExcludeDatabases []string `alloy:"exclude_databases,attr,optional"`
		ExcludeUsers     []string `alloy:"exclude_users,attr,optional"`
	} `alloy:"stat_statements,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *postgresArguments) SetToDefault() {
	*a = postgresArguments{}
	a.Statements.Length = 120
	a.Statements.Limit = 100
}

// Validate reports invalid sources, unknown collectors and conflicting settings.
func (a *postgresArguments) Validate() error {
	var errs []error
	for i, source := range a.Sources {
		if err := postgres.ValidateSource(string(source)); err != nil {
			errs = append(errs, fmt.Errorf("data_source_names[%d]: %w", i, err))
		}
	}

	for _, name := range a.Collectors {
		if !slices.Contains(postgres.Names(), name) {
			errs = append(errs, fmt.Errorf("enabled_collectors: there is no %q: use some of %s", name, strings.Join(postgres.Names(), ", ")))
		}
	}

	if a.DisableDefaults && a.Queries == "" {
		errs = append(errs, errors.New("disable_default_metrics leaves no metrics to export without custom_queries_config_path"))
	}
	if a.DisableDefaults && len(a.Collectors) > 0 {
		errs = append(errs, errors.New("enabled_collectors has no effect with disable_default_metrics: set one of them"))
	}
	return errors.Join(errs...)
}

// openPostgres opens a source. The data source names default to an environment variable.
func openPostgres(env component.Env, a postgresArguments) (*exportercore.Source, error) {
	s := postgres.Settings{
		Collectors:      a.Collectors,
		WithoutDefaults: a.DisableDefaults,
		WithoutSettings: a.DisableSettings,
		Queries:         a.Queries,
		Discover:        a.AutoDiscovery.Enabled,
		Only:            a.AutoDiscovery.Allow,
		Without:         a.AutoDiscovery.Deny,
		Statements: postgres.Statements{
			WithText:         a.Statements.WithText,
			Length:           a.Statements.Length,
			Limit:            a.Statements.Limit,
			WithoutDatabases: a.Statements.ExcludeDatabases,
			WithoutUsers:     a.Statements.ExcludeUsers,
		},
	}

	for _, source := range a.Sources {
		s.Sources = append(s.Sources, string(source))
	}
	const variable = "POSTGRES_EXPORTER_DATA_SOURCE_NAME"
	if fromEnv := os.Getenv(variable); len(s.Sources) == 0 && fromEnv != "" {
		s.Sources = strings.Split(fromEnv, ",")
	}
	if len(s.Sources) == 0 {
		return nil, errors.New("data_source_names is empty, and " + variable + " is not set")
	}

	instance, err := postgres.Instance(s.Sources[0])
	if err != nil {
		return nil, err
	}
	if len(s.Sources) > 1 {
		instance = env.ID
	}

	e, err := postgres.New(s, env.Log)
	if err != nil {
		return nil, err
	}
	return &exportercore.Source{
		Instance: instance,
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			exportercore.NewMetricsHandler("postgres_exporter", e.Within(exportercore.ParseScrapeTimeout(r)*9/10)...).ServeHTTP(w, r)
		}),
		Run: func(ctx context.Context) {
			<-ctx.Done()
			e.Close()
		},
	}, nil
}
