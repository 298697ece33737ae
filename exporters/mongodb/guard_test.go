//go:build mongodb

package mongodb

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/percona/mongodb_exporter/exporter"
	"go.mongodb.org/mongo-driver/bson"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// A lineChannel is a log that sends a notification for a line, unless one is pending.
type lineChannel chan struct{}

func (c lineChannel) Write(line []byte) (int, error) {
	select {
	case c <- struct{}{}:
	default:
	}
	return len(line), nil
}

func TestResponseMatchesUpstreamHandler(t *testing.T) {
	m := startScriptedMongoDB(t)
	m.omitPBM = true // the exporter's PBM collector would dial the hosts in the responses
	durations := regexp.MustCompile(`(?m)^(collector_scrape_time_ms\S*) .*`)
	f := func(isRouter bool) {
		t.Helper()
		got := m.scrape(t.Context(), scenario{isRouter: isRouter}, "", discardLog)
		logged := make(lineChannel, 1)
		o := &exporter.Opts{
			Logger: slog.New(slog.NewTextHandler(logged, nil)), DirectConnect: true, DiscoveringMode: true, CompatibleMode: true, DisableDefaultRegistry: true,
			ConnectTimeoutMS: 5000, CurrentOpSlowTime: "0s", ProfileTimeTS: 30, EnableDBStats: true, EnableDiagnosticData: true, EnableReplicasetStatus: true,
			EnableReplicasetConfig: true, EnableCurrentopMetrics: true, EnableTopMetrics: true, EnableIndexStats: true, EnableCollStats: true,
			EnableProfile: true, EnableShards: true, EnableFCV: true,
		}
		e := exporter.New(o) // with a URI, it would open a connection and never close it
		<-logged
		o.URI = "mongodb://" + m.address
		w := httptest.NewRecorder()
		e.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		if want := w.Body.String(); durations.ReplaceAllString(got, "$1") != durations.ReplaceAllString(want, "$1") {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	f(false)
	f(true)
}

func TestInvalidMessagesDoNotReachTheDriver(t *testing.T) {
	m := startScriptedMongoDB(t)
	f := func(message []byte, want string) {
		t.Helper()
		var log bytes.Buffer
		fuzztest.CheckAllocation(t, 0, func() {
			m.scrape(t.Context(), scenario{exchange: 2, message: message}, "", slog.New(slog.NewTextHandler(&log, nil)))
		})
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %q: %s", want, &log)
		}
	}
	f([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"), "invalid MongoDB message length")
	// The compressed message declares 2 GiB.
	f([]byte("\x19\x00\x00\x00"+strings.Repeat("\x00", 8)+"\xdc\x07\x00\x00\xdd\x07\x00\x00\xff\xff\xff\x7f\x03"), "opcode 2012")
	f(frameDocument([]byte("\x0c\x00\x00\x00\x03a\x00\xfc\xff\xff\xff\x00"), false), "malformed BSON")
	for _, field := range []string{`"$clusterTime":1`, `"$clusterTime":{"clusterTime":1}`, `"operationTime":1`, `"recoveryToken":1`, `"atClusterTime":1`, `"cursor":{"atClusterTime":1}`} {
		f(encodeMessage([]byte(`{"ok":1,`+field+`}`), false), "has the type 0x10")
	}
	nested := bson.D{}
	for range 256 {
		nested = bson.D{{Key: "a", Value: nested}}
	}
	document, _ := bson.Marshal(nested)
	f(frameDocument(document, false), "more than 256 levels")
}

func parseDocument(t *testing.T, text string) (d bson.D) {
	if err := bson.UnmarshalExtJSON([]byte(text), false, &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// The diagnostic collector dereferences the ID of each group in a router's change log.
func TestPanicFailsOnlyItsCollector(t *testing.T) {
	var log bytes.Buffer
	aggregate := slices.IndexFunc(exchanges, func(e fuzztest.Exchange) bool { return e.Pattern == "\x02aggregate\x00" })
	s := scenario{true, aggregate, encodeMessage([]byte(encodeCursor(`{}`)), false)}
	page := startScriptedMongoDB(t).scrape(t.Context(), s, "", slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), `collector=enable_diagnostic_data err="panic in`) || !strings.Contains(page, "\nmongodb_dbstats_collections{") {
		t.Errorf("got the log\n%s\nand the page\n%s", &log, page)
	}
}

func TestBackupConfigurationIsReported(t *testing.T) {
	ok, config := parseDocument(t, `{`+hello+`}`), parseDocument(t, encodeCursor(`{"storage":{"type":"filesystem"}}`))
	address := startFakeServer(t, map[string]bson.D{"isMaster": ok, "hello": ok, "ping": ok, "endSessions": ok, "getCmdLineOpts": ok, "find": config})
	page := scrape(t, Settings{URI: "mongodb://" + address, Direct: true, Collectors: map[string]bool{"enable_pbm_metrics": true}})
	if !strings.Contains(page, "\nmongodb_pbm_cluster_backup_configured 1") {
		t.Errorf("got\n%s", page)
	}
}

func TestServerCertificateIsVerified(t *testing.T) {
	https := httptest.NewTLSServer(nil) // for its certificate
	https.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: https.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: https.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	ok := parseDocument(t, `{`+hello+`}`)
	var running sync.WaitGroup
	defer running.Wait()
	defer listener.Close()
	running.Go(func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			running.Go(func() {
				defer c.Close()
				for serveMessage(c, map[string]bson.D{"isMaster": ok, "ping": ok}) == nil {
				}
			})
		}
	})
	f := func(options string, want bool) {
		t.Helper()
		page := scrape(t, Settings{URI: "mongodb://" + listener.Addr().String() + "/?" + options, Direct: true})
		if strings.Contains(page, `mongodb_up{cluster_role="mongod"} 1`) != want {
			t.Errorf("%s: got\n%s", options, page)
		}
	}
	f("tls=true&tlsCAFile="+ca, true)
	f("tls=true&tlsInsecure=true&compressors=zstd", true)
	f("tls=true&connectTimeoutMS=1000&serverSelectionTimeoutMS=1000", false)
}

func TestParameterSelectsCollectors(t *testing.T) {
	s := Settings{Collectors: map[string]bool{"enable_db_stats": true, "enable_top_metrics": true}}
	got := selectCollectors(s, httptest.NewRequest("GET", "/metrics?collect[]=dbstats&collect[]=shards", nil)).Collectors
	if len(got) != 1 || !got["enable_db_stats"] || len(s.Collectors) != 2 {
		t.Errorf("got %v from %v", got, s.Collectors)
	}
}
