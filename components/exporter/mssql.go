package exporter

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"net/url"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	mssql "github.com/microsoft/go-mssqldb"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/connguard"
	"github.com/divvy-collector/divvy/exporters/sqlquery"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// MSSQL returns the component type prometheus.exporter.mssql.
func MSSQL() component.Kind { return exportercore.NewKind("mssql", openMSSQL) }

type mssqlArguments struct {
	Connection alloytypes.Secret         `alloy:"connection_string,attr"`
	Name       string                    `alloy:"connection_name,attr,optional"` // the target label of the metric up; empty: up is omitted
	Queries    alloytypes.OptionalSecret `alloy:"query_config,attr,optional"`    // instead of mssql.yaml
	Timeout    time.Duration             `alloy:"timeout,attr,optional"`
	MaxIdle    int                       `alloy:"max_idle_connections,attr,optional"`
	MaxOpen    int                       `alloy:"max_open_connections,attr,optional"`
	Lifetime   time.Duration             `alloy:"max_connection_lifetime,attr,optional"` // 0: unlimited
}

// SetToDefault sets the documented defaults.
func (a *mssqlArguments) SetToDefault() {
	*a = mssqlArguments{Timeout: 10 * time.Second, MaxIdle: 3, MaxOpen: 3}
}

// Validate reports an invalid URL, invalid limits and errors in the queries.
func (a *mssqlArguments) Validate() error {
	_, err := a.parseHost()
	errs := []error{err}

	if a.Timeout <= 0 || a.Lifetime < 0 {
		errs = append(errs, errors.New("timeout must be more than 0, and max_connection_lifetime not less than 0"))
	}
	if a.MaxIdle < 1 || a.MaxOpen < 1 {
		errs = append(errs, errors.New("max_idle_connections and max_open_connections must be at least 1"))
	}

	_, err = a.parseQueries()
	return errors.Join(append(errs, err)...)
}

// parseHost returns the host and port of the URL. Errors omit the URL, which contains a password.
func (a *mssqlArguments) parseHost() (string, error) {
	u, err := url.Parse(string(a.Connection))
	if err != nil || u.Scheme != "sqlserver" || u.Host == "" {
		return "", errors.New("connection_string must be a URL such as sqlserver://USER:PASSWORD@HOST:1433, with special characters escaped")
	}
	if u.Query().Has("fedauth") {
		return "", errors.New("connection_string: fedauth is not supported: use a login of SQL Server")
	}
	return u.Host, nil
}

//go:embed mssql.yaml
var mssqlQueries string

func (a *mssqlArguments) parseQueries() (*sqlquery.Set, error) {
	if a.Queries.Value != "" {
		return sqlquery.Parse(a.Queries.Value)
	}
	return sqlquery.Parse(mssqlQueries)
}

func openMSSQL(env component.Env, a mssqlArguments) (*exportercore.Source, error) {
	host, err := a.parseHost()
	if err != nil {
		return nil, err
	}
	set, err := a.parseQueries()
	if err != nil {
		return nil, err
	}
	connector, err := mssql.NewConnector(string(a.Connection))
	if err != nil {
		return nil, errors.New("connection_string has a parameter that is not valid for SQL Server")
	}

	handler := exportercore.NewLazyHandler()
	return &exportercore.Source{Instance: host, Metrics: handler, Run: func(ctx context.Context) {
		db := sql.OpenDB(connguard.CatchLoginPanics(connector)) // connects at the first scrape
		defer db.Close()
		db.SetMaxIdleConns(a.MaxIdle)
		db.SetMaxOpenConns(a.MaxOpen)
		db.SetConnMaxLifetime(a.Lifetime)

		handler.SetHandler(exportercore.NewMetricsHandler("mssql", &sqlquery.Collector{DB: db, Set: set, Timeout: a.Timeout, Target: a.Name, Log: env.Log}))
		<-ctx.Done()
	}}, nil
}
