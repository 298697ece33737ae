package exporter

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/gosnmp/gosnmp"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestDataSourceComesFromEnvironment(t *testing.T) {
	address := "127.0.0.1:" + strconv.Itoa(testnet.ReservePort(t))
	t.Setenv("MYSQLD_EXPORTER_DATA_SOURCE_NAME", "u:p@tcp("+address+")/")
	e := startExporter(t, MySQL(), ``)
	if instance := e.targets[0]["instance"]; !strings.Contains(instance, address) {
		t.Errorf("the instance is %q; want the address %s", instance, address)
	}
	e.scrape("", "mysql_up 0")

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	t.Setenv("POSTGRES_EXPORTER_DATA_SOURCE_NAME", "postgres://u:p@"+address+"/first,postgres://u:p@"+address+"/second")
	startExporterWithLog(t, Postgres(), ``, slog.New(slog.NewTextHandler(log, nil))).scrape("", "pg_up 0")
	if got, _ := os.ReadFile(log.Name()); !bytes.Contains(got, []byte("/first?")) || !bytes.Contains(got, []byte("/second?")) {
		t.Errorf("the log lacks a connection attempt for each source:\n%s", got)
	}
}

func TestRedisCountsScrapesOnlyOnRequest(t *testing.T) {
	address := `redis_addr = "127.0.0.1:` + strconv.Itoa(testnet.ReservePort(t)) + `"`
	if page := startExporter(t, Redis(), address).scrape("", "redis_up 0"); strings.Contains(page, "promhttp_") {
		t.Errorf("scrapes are counted by default:%s", page)
	}
	e := startExporter(t, Redis(), address+"\ninclude_exporter_metrics = true")
	e.scrape("", "redis_up 0", "promhttp_metric_handler_requests_in_flight 1")
	e.scrape("", `promhttp_metric_handler_requests_total{code="200"} 1`)
}

// startAsymmetricDevice starts an SNMP device that responds from a second port.
func startAsymmetricDevice(t *testing.T) (address string) {
	var sockets [2]net.PacketConn
	for i := range sockets {
		var err error
		if sockets[i], err = net.ListenPacket("udp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	done := make(chan struct{})
	t.Cleanup(func() { sockets[0].Close(); <-done; sockets[1].Close() })
	go func() {
		defer close(done)
		for {
			request := make([]byte, 1500)
			n, from, err := sockets[0].ReadFrom(request)
			if err != nil {
				return
			}
			if p, err := new(gosnmp.GoSNMP).SnmpDecodePacket(request[:n]); err == nil {
				p.PDUType = gosnmp.GetResponse
				p.Variables[0].Type = gosnmp.Integer
				p.Variables[0].Value = 7
				response, _ := p.MarshalMsg()
				sockets[1].WriteTo(response, from)
			}
		}
	}()
	return sockets[0].LocalAddr().String()
}

func TestUnconnectedSocketAcceptsResponseFromOtherPort(t *testing.T) {
	const modules = "{auths: {public_v2: {version: 2}}, modules: {m: {get: [1.3.6.1.0], metrics: [{name: value, oid: 1.3.6.1, type: gauge, help: h}]}}}"
	e := startExporter(t, SNMP(), fmt.Sprintf(`config = %q
		walk_param "connected" {
			retries = 0
			timeout = "200ms"
		}
		walk_param "unconnected" { use_unconnected_udp_socket = true }`, modules))
	query := "?module=m&target=" + startAsymmetricDevice(t) + "&walk_params="
	e.scrape(query+"unconnected", "value 7")
	if w := e.get(query + "connected"); w.Code != http.StatusInternalServerError {
		t.Errorf("a connected socket gives status %d", w.Code)
	}
}

func TestStaticJobIgnoresItsPeriodLengthAndDelay(t *testing.T) {
	encodeJobs := func(arguments string) []byte {
		a, err := decodeArguments(t, Cloudwatch(), `sts_region = "us-east-1"
			static "a" {
				regions = ["us-east-1"]
				namespace = "AWS/EC2"
				dimensions = {InstanceId = "i"}
				metric {
					name = "CPUUtilization"
					statistics = ["Average"]
				}
				`+arguments+"\n}")
		if err != nil && !strings.Contains(err.Error(), "build divvy with the tag") { // this check follows the decoding
			t.Fatal(err)
		}
		return a.(cloudwatchArguments).buildSettings().Jobs
	}
	if got, want := encodeJobs("period = \"1m\"\nlength = \"2m\"\ndelay = \"3m\""), encodeJobs(""); !bytes.Equal(got, want) || !bytes.Contains(got, []byte("CPUUtilization")) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
