package exporter

import (
	"context"
	"database/sql"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/microsoft/go-mssqldb/msdsn"

	"github.com/divvy-collector/divvy/exporters/queries"
	"github.com/divvy-collector/divvy/internal/exporters/tdsguard"
	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

func (d fixedDialer) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	return d.Dial(network, address)
}

// HostName keeps the driver for SQL Server from resolving names.
func (d fixedDialer) HostName() string { return string(d) }

// startScriptedMSSQL logs in for each scrape.
func startScriptedMSSQL(t testing.TB) scriptedExporter {
	server := fuzztest.StartStreamServer(t, newMSSQLScript())
	config, err := msdsn.Parse("sqlserver://me:hush@" + server.Address + "?encrypt=disable")
	if err != nil {
		t.Fatal(err)
	}
	connector := tdsguard.NewConnector(config, fixedDialer(server.Address))
	set, err := queries.Parse(`{collector_name: c, metrics: [{metric_name: m, type: gauge, help: h, key_labels: [k, d, t], values: [v], query: SELECT * FROM t}]}`)
	if err != nil {
		t.Fatal(err)
	}
	scrape := func(replace func()) string {
		db := sql.OpenDB(connector)
		defer db.Close()
		replace()
		return readPage(newMetricsHandler("", &queries.Collector{DB: db, Set: set, Timeout: time.Minute, Log: discardLog}))
	}
	return scriptedExporter{server: server, want: `m{d="0.07",k="a"`, scrape: scrape}
}

// startScriptedMSSQL builds its own connector, so this test covers the component's connector.
func TestMSSQLRejectsFalseLength(t *testing.T) {
	server := fuzztest.StartStreamServer(t, newMSSQLScript())
	e := startScriptedExporter(t, server, MSSQL(), `connection_string = "sqlserver://me:hush@ADDRESS"; connection_name = "shop"`, "", `up{target="shop"} 1`)
	fedAuthInfo := []byte("\xee\x00\x00\x00\x10" + zeros(4))
	if page, _ := e.scrapeWith(t, fuzztest.Replacement{Exchange: 1, Response: fedAuthInfo}); !strings.Contains(page, `up{target="shop"} 0`) {
		t.Errorf("the login has not failed:\n%s", page)
	}
}
