package exporter

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// Configured servers are trusted, so their responses are not fuzzed. These tests cover the faults
// that occur with honest servers, and the recovery from panics of the SQL drivers.

func startScriptedPostgres(t testing.TB) scriptedExporter {
	return startScriptedExporter(t, fuzztest.StartStreamServer(t, newPostgresScript()), Postgres(),
		`data_source_names = ["postgresql://me@ADDRESS/shop?sslmode=disable"]; enabled_collectors = ["database", "locks", "postmaster"]`,
		"", `pg_database_size_bytes{datname="shop"} 7`)
}

func startScriptedMySQL(t testing.TB) scriptedExporter {
	return startScriptedExporter(t, fuzztest.StartStreamServer(t, newMySQLScript()), MySQL(),
		`data_source_name = "me:hush@tcp(ADDRESS)/"; set_collectors = ["global_status", "global_variables", "slave_status", "perf_schema.file_instances"]`,
		"", `mysql_perf_schema_file_instances_bytes{`)
}

func startScriptedMSSQL(t testing.TB, script fuzztest.Script, parameters string) scriptedExporter {
	const queries = `{collector_name: c, metrics: [{metric_name: m, type: gauge, help: h, key_labels: [k, d, t], values: [v], query: SELECT * FROM t}]}`
	return startScriptedExporter(t, fuzztest.StartStreamServer(t, script), MSSQL(),
		`connection_string = "sqlserver://me:hush@ADDRESS?encrypt=disable`+parameters+`"; connection_name = "shop"; query_config = "`+queries+`"`,
		"", `m{d="0.07",k="a"`)
}

// scrapeWithChange replaces old in the response for a pattern. The next scrape must succeed.
func (e scriptedExporter) scrapeWithChange(t *testing.T, pattern, old, replacement string) (page string) {
	t.Helper()
	i := slices.IndexFunc(e.server.Exchanges, func(x fuzztest.Exchange) bool { return x.Pattern == pattern })
	valid := e.server.Exchanges[i].Response
	if !strings.Contains(valid, old) {
		t.Fatalf("the response for %q has no %q", pattern, old)
	}

	changed := strings.Replace(valid, old, replacement, 1)
	page, requested := e.scrapeWith(t, fuzztest.Replacement{Exchange: uint8(i), Response: []byte(changed)})
	if !requested {
		t.Errorf("the response for %q is not requested", pattern)
	}
	return page
}

func TestPanicInPostgresFailsOnlyItsCollector(t *testing.T) {
	e := startScriptedPostgres(t)
	f := func(old, replacement string) {
		t.Helper()
		if page := e.scrapeWithChange(t, "pg_locks", old, replacement); !strings.Contains(page, `success{collector="locks"} 0`) {
			t.Errorf("%q: the collector has not failed:\n%s", replacement, page)
		}
	}
	f("shop", "sh\xe9p")         // a name that is not UTF-8
	f(be32(1)+"7", be32(99)+"7") // a row that is shorter than its values

	e.scrapeWithChange(t, "version()", "PostgreSQL 15", "PostgreSQL!15")
}

func TestPanicInMySQLFailsOnlyItsCollector(t *testing.T) {
	e := startScriptedMySQL(t)
	f := func(collector, pattern, old, replacement string) {
		t.Helper()
		if page := e.scrapeWithChange(t, pattern, old, replacement); !strings.Contains(page, `success{collector="collect.`+collector+`"} 0`) {
			t.Errorf("%q: the collector has not failed:\n%s", replacement, page)
		}
	}
	f("perf_schema.file_instances", "\x00\x00\x00\x17", "/a", "/\xe9") // a name that is not UTF-8

	// The definition of a column ends after its name.
	column := "\x03def\x00\x00\x00\x01c\x00"
	f("global_status", "GLOBAL STATUS", "\x17\x00\x00\x02"+column, "\x0a\x00\x00\x02"+column)
}

func TestPanicInLoginToMSSQLIsAnError(t *testing.T) {
	e := startScriptedMSSQL(t, newMSSQLScript(), "")
	challenge := []byte("\xed" + le16(9) + "challenge") // the driver has no authenticator
	if page, _ := e.scrapeWith(t, fuzztest.Replacement{Exchange: 1, Response: challenge}); !strings.Contains(page, `up{target="shop"} 0`) {
		t.Errorf("the login has not failed:\n%s", page)
	}
}

func TestMSSQLRequestsColumnEncryption(t *testing.T) {
	f := func(parameters string, want bool) {
		t.Helper()
		var requests lockedBuffer
		script := newMSSQLScript()
		frame := script.Frame
		script.Frame = func(request, response []byte) []byte {
			requests.Write(request)
			return frame(request, response)
		}
		startScriptedMSSQL(t, script, parameters).checkValidScrape(t)

		const feature = "\x04\x01\x00\x00\x00\x01" // its ID, length and version in LOGIN7
		if got := strings.Contains(requests.String(), feature); got != want {
			t.Errorf("%q: requested is %t", parameters, got)
		}
	}
	f("", false)
	f("&columnencryption=true", true)
}

// A lockedBuffer is safe for concurrent use.
type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// A driver would otherwise allocate by a length that it reads from the banner of another server.
func TestWrongPortIsReported(t *testing.T) {
	f := func(kind component.Kind, arguments, wantLine, wantLog string) {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel() // postgres_exporter waits after each failed attempt
			for _, response := range foreignResponses[:2] {
				var log lockedBuffer
				server := fuzztest.StartStreamServer(t, addGreeting(newScript(nil, "", response, "", response)))
				e := startExporterWithLog(t, kind, strings.ReplaceAll(arguments, "ADDRESS", server.Address), slog.New(slog.NewTextHandler(&log, nil)))

				e.scrape("", wantLine)
				if !strings.Contains(log.String(), wantLog) {
					t.Errorf("%q: the log has no %q:\n%s", response, wantLog, &log)
				}
			}
		})
	}
	f(Postgres(), `data_source_names = ["postgresql://me@ADDRESS/shop?sslmode=disable"]`, "pg_up 0", "is not from PostgreSQL")
	f(Postgres(), `data_source_names = ["postgresql://me@ADDRESS/shop"]`, "pg_up 0", "is not from PostgreSQL")
	f(MySQL(), `data_source_name = "me:hush@tcp(ADDRESS)/"`, "mysql_up 0", "is not from MySQL")
	f(Redis(), `redis_addr = "ADDRESS"`, "redis_up 0", "is not from Redis")
	f(Memcached(), `address = "ADDRESS"`, "memcached_up 0", "unexpected stats line format")
	f(MSSQL(), `connection_string = "sqlserver://me:hush@ADDRESS"`+"\nconnection_name = \"shop\"", `up{target="shop"} 0`, "invalid packet size")
}

// The client of Memcached skips unknown lines and waits for more.
func TestMemcachedReportsWrongPortBeforeTimeout(t *testing.T) {
	f := func(response string, isForeign bool) {
		t.Helper()
		server := fuzztest.StartStreamServer(t, addGreeting(newScript(nil, "", response, "", response)))
		var log lockedBuffer
		e := startExporterWithLog(t, Memcached(), `address = "`+server.Address+`"`, slog.New(slog.NewTextHandler(&log, nil)))

		e.scrape("", "memcached_up 0")
		first, _, _ := strings.Cut(log.String(), "\n")
		if strings.Contains(first, "is not from Memcached") != isForeign {
			t.Errorf("%q: the first error is %s", response, first)
		}
	}
	f("SSH-2.0-OpenSSH_9.2p1 Debian-2\r\n", true)
	f("-ERR unknown command\r\n", true)
	f("Z\x00\x00\x00\n11.4.2-MariaDB\x00", true)
	f("SERVER_ERROR out of memory\r\n", false)
}

func TestScriptedCachesHaveMetrics(t *testing.T) {
	startScriptedExporter(t, fuzztest.StartStreamServer(t, newRedisScript()), Redis(),
		`redis_addr = "ADDRESS"; export_client_list = true; count_keys = ["k*"]`, "", `redis_db_keys{db="db0"} 1`).checkValidScrape(t)
	startScriptedExporter(t, fuzztest.StartStreamServer(t, newMemcachedScript()), Memcached(),
		`address = "ADDRESS"; timeout = "1m"`, "", "memcached_up 1").checkValidScrape(t)
}
