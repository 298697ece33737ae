package exporter

import (
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// startMySQL starts a MariaDB server and returns its address.
func startMySQL(t *testing.T, flags ...string) string {
	t.Helper()
	if testing.Short() {
		t.Skip("a real MariaDB takes seconds to start")
	}
	install, server := findProgram(t, "mariadb-install-db", "mariadb-server-core"), findProgram(t, "mariadbd", "mariadb-server-core")
	dir := t.TempDir()
	data := "--datadir=" + filepath.Join(dir, "data")
	tmp := "--tmpdir=" + dir // a starting server deletes the temporary tables that it finds there
	init := exec.Command(install, "--no-defaults", data, tmp, "--auth-root-authentication-method=normal", "--skip-test-db")
	dropPrivileges(t, init, dir)
	if out, err := init.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	port := strconv.Itoa(testnet.ReservePort(t))
	cmd := exec.Command(server, "--no-defaults", data, tmp, "--port="+port, "--bind-address=127.0.0.1", "--socket="+filepath.Join(dir, "s"), "--performance-schema=ON")
	cmd.Args = append(cmd.Args, flags...)
	dropPrivileges(t, cmd, dir)
	startServer(t, cmd, newDialCheck("tcp", "127.0.0.1:"+port))
	return "127.0.0.1:" + port
}

func TestMySQLExportsServerMetrics(t *testing.T) {
	t.Parallel()
	address := startMySQL(t)
	source := "root@tcp(" + address + ")/mysql"
	execStatements(t, "mysql", source, "CREATE DATABASE shop", "CREATE DATABASE secret", "CREATE TABLE shop.orders (id INT AUTO_INCREMENT PRIMARY KEY)",
		"CREATE TABLE secret.a (id INT PRIMARY KEY)")

	normal := startExporter(t, MySQL(), `data_source_name = "`+source+`"`)
	if got, want := normal.targets[0]["instance"], "tcp("+address+")/mysql"; got != want {
		t.Errorf("instance %q; want %q", got, want)
	}
	normal.scrape("", "mysqld_exporter_build_info", "mysql_up 1", "mysql_global_status_uptime ", "mysql_global_variables_max_connections ",
		`mysql_exporter_collector_success{collector="collect.slave_status"} 1`)

	// Two components use different settings for the same collector at the same time.
	all := startExporter(t, MySQL(), `data_source_name = "`+source+`"
		set_collectors = ["info_schema.tables"]`)
	one := startExporter(t, MySQL(), `data_source_name = "`+source+`"
		set_collectors    = ["info_schema.tables", "global_status"]
		enable_collectors = ["perf_schema.eventsstatements", "mysql.user"]
		disable_collectors = ["global_status"]
		log_slow_filter = true
		info_schema.tables {
			databases = "shop"
		}
		perf_schema.eventsstatements {
			exclude_schemas = ["mysql"]
		}`)
	for range 3 {
		all.scrape("", `mysql_info_schema_table_rows{schema="secret",table="a"}`)
		page := one.scrape("", `mysql_info_schema_table_rows{schema="shop",table="orders"}`, "mysql_mysql_max_user_connections")
		if strings.Contains(page, `schema="secret",table`) || strings.Contains(page, "global_status") || strings.Contains(page, `digest_text="CREATE`) {
			t.Error("excluded metrics are exported")
		}
	}
}

func TestUnreachableMySQLIsDown(t *testing.T) {
	startExporter(t, MySQL(), `data_source_name = "u:p@tcp(127.0.0.1:`+strconv.Itoa(testnet.ReservePort(t))+`)/"`).scrape("", "mysql_up 0")
}
