package exporter

import (
	"bytes"
	"context"
	"database/sql"
	"net"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"github.com/divvy-collector/divvy/exporters/queries"
	"github.com/divvy-collector/divvy/internal/fuzztest"
)

func (d fixedDialer) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	return d.Dial(network, address)
}

// HostName keeps the driver for SQL Server from resolving names.
func (d fixedDialer) HostName() string { return string(d) }

// startScriptedMSSQL logs in for each scrape.
func startScriptedMSSQL(t testing.TB) scriptedExporter {
	server := fuzztest.StartStreamServer(t, newMSSQLScript())
	connector, err := mssql.NewConnector("sqlserver://me:hush@" + server.Address + "?encrypt=disable")
	if err != nil {
		t.Fatal(err)
	}
	connector.Dialer = fixedDialer(server.Address)
	set, err := queries.Parse(`{collector_name: c, metrics: [{metric_name: m, type: gauge, help: h, key_labels: [k, d, t], values: [v], query: SELECT * FROM t}]}`)
	if err != nil {
		t.Fatal(err)
	}
	scrape := func(replace func()) string {
		db := sql.OpenDB(connector)
		defer db.Close()
		replace()
		return readPage(metrics("", &queries.Collector{DB: db, Set: set, Timeout: time.Minute, Log: discardLog}))
	}
	// The driver allocates by the lengths in the token FEDAUTHINFO, in the types image, text,
	// sql_variant, ntext, UDT and XML, and in types with the size MAX (0xffff).
	return scriptedExporter{server, `m{d="0.07",k="a"`, scrape, func(response []byte) bool {
		for _, b := range []byte{0xee, 0x22, 0x23, 0x62, 0x63, 0xf0, 0xf1} {
			if bytes.IndexByte(response, b) >= 0 {
				return true
			}
		}
		return bytes.Count(response, []byte{0xff}) > 1
	}}
}
