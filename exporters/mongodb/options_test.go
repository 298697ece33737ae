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
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func parseDocument(t *testing.T, text string) (d bson.D) {
	if err := bson.UnmarshalExtJSON([]byte(text), false, &d); err != nil {
		t.Fatal(err)
	}
	return d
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
	page := scrapeAll(startScriptedMongoDB(t, false), "?collect[]=dbstats&collect[]=shards")
	if !strings.Contains(page, "\nmongodb_dbstats_") || strings.Contains(page, "\nmongodb_top_") {
		t.Errorf("got\n%s", page)
	}
}

func TestCompressorsAreOffered(t *testing.T) {
	var isOffered atomic.Bool
	script := fuzztest.Script{Exchanges: exchanges, Frame: func(request, response []byte) []byte {
		if bytes.Contains(request, []byte("zstd")) {
			isOffered.Store(true)
		}
		return encodeMessage(response, string(response) == exchanges[0].Response)
	}}

	scrape(t, Settings{URI: "mongodb://" + fuzztest.StartStreamServer(t, script).Address + "/?compressors=zstd", Direct: true})
	if !isOffered.Load() {
		t.Error("the handshake does not offer zstd")
	}
}

func TestAnotherKindOfServerIsDown(t *testing.T) {
	script := fuzztest.Script{Exchanges: []fuzztest.Exchange{{Response: "HTTP/1.1 400 Bad Request\r\n\r\n"}}}
	uri := "mongodb://" + fuzztest.StartStreamServer(t, script).Address + "/?connectTimeoutMS=1000&serverSelectionTimeoutMS=1000"

	var log bytes.Buffer
	w := httptest.NewRecorder()
	fuzztest.CheckAllocation(t, 0, func() {
		New(Settings{URI: uri}, slog.New(slog.NewTextHandler(&log, nil))).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	})
	if !strings.Contains(w.Body.String(), `mongodb_up{cluster_role=""} 0`) || !strings.Contains(log.String(), "message too large") {
		t.Errorf("got the log\n%s\nand the page\n%s", &log, w.Body)
	}
}
