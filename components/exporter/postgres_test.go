package exporter

import (
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// startPostgres starts a PostgreSQL server and returns its port.
func startPostgres(t *testing.T, flags ...string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("a real PostgreSQL takes seconds to start")
	}
	initdb, server := findProgram(t, "initdb", "postgresql"), findProgram(t, "postgres", "postgresql")
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	init := exec.Command(initdb, "--pgdata="+data, "--username=admin", "--auth=trust", "--encoding=UTF8", "--no-sync", "--no-instructions")
	dropPrivileges(t, init, dir)
	if out, err := init.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	port := strconv.Itoa(testnet.ReservePort(t))
	cmd := exec.Command(server, "-D", data, "-p", port, "-F", "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=",
		"-c", "shared_preload_libraries=pg_stat_statements")
	cmd.Args = append(cmd.Args, flags...)
	dropPrivileges(t, cmd, dir)
	db, err := sql.Open("postgres", "postgres://admin@127.0.0.1:"+port+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	startServer(t, cmd, db.Ping)
	return port
}

func execStatements(t *testing.T, driver, source string, statements ...string) {
	t.Helper()
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, s := range statements {
		if _, err := db.Exec(s); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
}

func TestPostgresExportsServerMetrics(t *testing.T) {
	t.Parallel()
	port := startPostgres(t)
	source := "postgresql://admin:se%2Fcret@127.0.0.1:" + port + "/postgres?sslmode=disable"
	execStatements(t, "postgres", source, "CREATE DATABASE shop", "CREATE EXTENSION pg_stat_statements")

	e := startExporter(t, Postgres(), fmt.Sprintf("data_source_names = [%q]", source))
	if got, want := e.targets[0]["instance"], "postgresql://127.0.0.1:"+port+"/postgres"; got != want {
		t.Errorf("instance %q; want %q", got, want)
	}
	t.Run("collectors", func(t *testing.T) { testPostgresCollectors(t, port) })
	normal := e.scrape("", "postgres_exporter_build_info", "pg_up 1", `pg_database_size_bytes{datname="shop"}`, "pg_settings_max_connections",
		`pg_stat_activity_count{`, `pg_scrape_collector_success{collector="wal"} 1`, "pg_exporter_last_scrape_error 0")
	if strings.Contains(normal, "pg_stat_statements_calls") {
		t.Error("stat_statements is enabled by default")
	}

	// Two components use different settings at the same time.
	full := startExporter(t, Postgres(), fmt.Sprintf(`data_source_names = [%q]
		enabled_collectors = ["stat_statements", "database"]
		disable_settings_metrics = true
		stat_statements {
			include_query = true
			query_length  = 10
		}
		autodiscovery {
			enabled           = true
			database_denylist = ["shop"]
		}`, source))
	page := full.scrape("", "pg_up 1", `pg_stat_statements_query_id{query="CREATE DAT"`, `pg_database_size_bytes{datname="postgres"}`)
	if strings.Contains(page, "pg_settings") || strings.Contains(page, `{datname="shop"`) || strings.Contains(page, "pg_wal_") {
		t.Error("excluded metrics are exported")
	}
	if again := e.scrape(""); !strings.Contains(again, `{datname="shop"`) || strings.Contains(again, "pg_stat_statements_calls") {
		t.Error("one component has the settings of the other")
	}

	queries := filepath.Join(t.TempDir(), "queries.yaml")
	if err := os.WriteFile(queries, []byte("shop:\n  query: SELECT 7 AS orders\n  metrics:\n    - orders:\n        usage: GAUGE\n        description: x\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	e.update(fmt.Sprintf("data_source_names = [%q]\ndisable_default_metrics = true\ncustom_queries_config_path = %q", source, queries))
	e.scrape("", `shop_orders{server="127.0.0.1:`+port+`"} 7`)
}

// testPostgresCollectors checks that every collector can be created and has a logger, even if it
// has no metrics for this server version.
func testPostgresCollectors(t *testing.T, port string) {
	names := "buffercache_summary database_wraparound locks long_running_transactions postmaster process_idle replication replication_slot roles" +
		" stat_activity_autovacuum stat_bgwriter stat_checkpointer stat_database stat_progress_vacuum stat_user_tables stat_wal_receiver" +
		" statio_user_indexes statio_user_tables wal xlog_location"
	e := startExporter(t, Postgres(), fmt.Sprintf(`data_source_names = ["host=127.0.0.1 port=%s user=admin dbname=postgres sslmode=disable"]
		enabled_collectors = ["%s"]`, port, strings.ReplaceAll(names, " ", `","`)))
	page := e.scrape("", "pg_up 1")
	for name := range strings.FieldsSeq(names) {
		if !strings.Contains(page, `pg_scrape_collector_success{collector="`+name+`"}`) {
			t.Errorf("collector %s has no success metric", name)
		}
	}
}

func TestUnreachablePostgresIsDown(t *testing.T) {
	e := startExporter(t, Postgres(), `data_source_names = ["postgres://u:p@127.0.0.1:`+strconv.Itoa(testnet.ReservePort(t))+`/x?sslmode=disable"]`)
	e.scrape("", "pg_up 0")
}
