package exporter

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/mysql"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// MySQL returns the component type prometheus.exporter.mysql.
func MySQL() component.Kind { return exportercore.NewKind("mysql", openMySQL) }

// mysqlArguments are the arguments of prometheus.exporter.mysql. A "flag" tag names the
// corresponding flag of mysqld_exporter.
type mysqlArguments struct {
	Source     alloytypes.Secret           `alloy:"data_source_name,attr,optional"`
	Collectors exportercore.CollectorLists `alloy:",squash"`

	LockWaitTimeout int  `alloy:"lock_wait_timeout,attr,optional"` // in seconds
	LimitLockWait   bool `alloy:"enable_lock_wait_timeout,attr,optional"`
	LogSlowFilter   bool `alloy:"log_slow_filter,attr,optional"`

	Heartbeat struct {
		Database string `alloy:"database,attr,optional" flag:"collect.heartbeat.database"`
		Table    string `alloy:"table,attr,optional" flag:"collect.heartbeat.table"`
		UTC      bool   `alloy:"utc,attr,optional" flag:"collect.heartbeat.utc"`
	} `alloy:"heartbeat,block,optional" collector:"heartbeat"`
	ProcessList struct {
		MinTime int  `alloy:"min_time,attr,optional" flag:"collect.info_schema.processlist.min_time"` // in seconds
		ByHost  bool `alloy:"processes_by_host,attr,optional" flag:"collect.info_schema.processlist.processes_by_host"`
		ByUser  bool `alloy:"processes_by_user,attr,optional" flag:"collect.info_schema.processlist.processes_by_user"`
	} `alloy:"info_schema.processlist,block,optional" collector:"info_schema.processlist"`
	Tables struct {
		Databases string `alloy:"databases,attr,optional" flag:"collect.info_schema.tables.databases"`
	} `alloy:"info_schema.tables,block,optional" collector:"info_schema.tables"`
	User struct {
		Privileges bool `alloy:"privileges,attr,optional" flag:"collect.mysql.user.privileges"`
	} `alloy:"mysql.user,block,optional" collector:"mysql.user"`
	Statements struct {
		Limit          int      `alloy:"limit,attr,optional" flag:"collect.perf_schema.eventsstatements.limit"`
		TimeLimit      int      `alloy:"time_limit,attr,optional" flag:"collect.perf_schema.eventsstatements.timelimit"` // in seconds
		TextLimit      int      `alloy:"text_limit,attr,optional" flag:"collect.perf_schema.eventsstatements.digest_text_limit"`
		ExcludeSchemas []string `alloy:"exclude_schemas,attr,optional"`
	} `alloy:"perf_schema.eventsstatements,block,optional" collector:"perf_schema.eventsstatements"`
	FileInstances struct {
		Filter       string `alloy:"filter,attr,optional" flag:"collect.perf_schema.file_instances.filter"`
		RemovePrefix string `alloy:"remove_prefix,attr,optional" flag:"collect.perf_schema.file_instances.remove_prefix"`
	} `alloy:"perf_schema.file_instances,block,optional" collector:"perf_schema.file_instances"`
	MemoryEvents struct {
		RemovePrefix string `alloy:"remove_prefix,attr,optional" flag:"collect.perf_schema.memory_events.remove_prefix"`
	} `alloy:"perf_schema.memory_events,block,optional" collector:"perf_schema.memory_events"`
}

// mysqlOnByDefault are the collectors that run unless set_collectors names others.
const mysqlOnByDefault = "global_status global_variables info_schema.innodb_cmp info_schema.innodb_cmpmem info_schema.query_response_time slave_status"

// SetToDefault sets the documented defaults.
func (a *mysqlArguments) SetToDefault() {
	*a = mysqlArguments{LockWaitTimeout: 2, LimitLockWait: true}
	a.Heartbeat.Database = "heartbeat"
	a.Heartbeat.Table = "heartbeat"
	a.ProcessList.ByHost = true
	a.ProcessList.ByUser = true
	a.Tables.Databases = "*"
	a.Statements.Limit = 250
	a.Statements.TimeLimit = 86400
	a.Statements.TextLimit = 120
	a.FileInstances.Filter = ".*"
	a.FileInstances.RemovePrefix = "/var/lib/mysql"
	a.MemoryEvents.RemovePrefix = "memory/"
}

// Validate reports an invalid data source name and unknown collectors.
func (a *mysqlArguments) Validate() error {
	var errs []error
	if a.Source != "" {
		if _, err := mysql.Instance(string(a.Source)); err != nil {
			errs = append(errs, fmt.Errorf("data_source_name: %w", err))
		}
	}

	for _, name := range slices.Concat(a.Collectors.Set, a.Collectors.Enable, a.Collectors.Disable) {
		if !slices.Contains(mysql.Names(), name) {
			errs = append(errs, fmt.Errorf("there is no collector %q: use some of %s", name, strings.Join(mysql.Names(), ", ")))
		}
	}
	return errors.Join(errs...)
}

// buildFlags returns the flags of the enabled collectors only. Flags are process-wide, so with
// fewer of them exporters block each other less often.
func (a mysqlArguments) buildFlags(enabled []string) map[string][]string {
	out := map[string][]string{}
	for field, block := range reflect.ValueOf(a).Fields() {
		if slices.Contains(enabled, field.Tag.Get("collector")) {
			maps.Copy(out, exportercore.ExtractFlags(block))
		}
	}
	return out
}

// openMySQL opens a source. The data source name defaults to an environment variable.
func openMySQL(env component.Env, a mysqlArguments) (*exportercore.Source, error) {
	const variable = "MYSQLD_EXPORTER_DATA_SOURCE_NAME"
	s := mysql.Settings{
		Source:         cmp.Or(string(a.Source), os.Getenv(variable)),
		Collectors:     a.Collectors.ListEnabled(mysqlOnByDefault),
		SlowLogFilter:  a.LogSlowFilter,
		WithoutSchemas: a.Statements.ExcludeSchemas,
	}
	if s.Source == "" {
		return nil, errors.New("data_source_name is empty, and " + variable + " is not set")
	}

	if a.LimitLockWait {
		s.LockWait = time.Duration(a.LockWaitTimeout) * time.Second
	}
	s.Flags = a.buildFlags(s.Collectors)

	instance, err := mysql.Instance(s.Source)
	if err != nil {
		return nil, err
	}
	e, err := mysql.New(s, env.Log)
	if err != nil {
		return nil, err
	}

	return &exportercore.Source{
		Instance: instance,
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			exportercore.NewMetricsHandler("mysqld_exporter", e.Within(r.Context(), exportercore.ParseScrapeTimeout(r)*9/10)).ServeHTTP(w, r)
		}),
	}, nil
}
