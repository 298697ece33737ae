package exporter

import (
	"strconv"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestUnreachableMSSQLIsDown(t *testing.T) {
	address := "127.0.0.1:" + strconv.Itoa(testnet.ReservePort(t))
	e := startExporter(t, MSSQL(), `connection_string = "sqlserver://me:hush@`+address+`?dial+timeout=1"
		connection_name = "shop"`)
	if got := e.targets[0]["instance"]; got != address {
		t.Errorf("instance %q; want %q", got, address)
	}
	e.scrape("", "mssql_build_info{", `up{target="shop"} 0`)
}

func TestMSSQLErrorsOmitPasswords(t *testing.T) {
	for _, text := range []string{"sqlserver://me:hu%sh@db", "postgres://me:hush@db", "server=db;password=hush", "sqlserver://me:hush@db?fedauth=x"} {
		_, err := decodeArguments(t, MSSQL(), `connection_string = "`+text+`"`)
		if err == nil || strings.Contains(err.Error(), "sh@") || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
