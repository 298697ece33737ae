//go:build mongodb

package mongodb

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/bson"
	"go.mongodb.org/mongo-driver/mongo/options"

	"github.com/divvy-collector/divvy/internal/exporters/connguard"
	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

const (
	date          = `{"$date":"2026-01-02T03:04:05Z"}`
	hello         = `"ismaster":true,"maxWireVersion":21,"maxBsonObjectSize":16777216,"logicalSessionTimeoutMinutes":30,"ok":1`
	clusterTime   = `"$clusterTime":{"clusterTime":{"$timestamp":{"t":1,"i":1}}}`
	replicaStatus = `{"set":"r","date":` + date + `,"myState":1,"members":[{"_id":0,"name":"a:1","health":1,"state":1,"stateStr":"PRIMARY","self":true,"optimeDate":` + date +
		`,"electionTime":{"$timestamp":{"t":1,"i":1}}},{"_id":1,"name":"b:1","state":2,"stateStr":"SECONDARY","pingMs":1,"lastHeartbeat":` + date + `}],"ok":1}`
	serverStatus = `{"uptime":5,"connections":{"current":1},"opcounters":{"insert":2},"storageEngine":{"name":"wiredTiger"},"locks":{"Global":{"acquireCount":{"r":1}}},` +
		`"wiredTiger":{"cache":{"pages evicted":1,"modified pages evicted":1,"unmodified pages evicted":1}},"security":{"SSLServerSubjectName":"a"},"ok":1}`
)

func encodeCursor(documents string) string {
	return `{"cursor":{"id":{"$numberLong":"0"},"ns":"shop.c","firstBatch":[` + documents + `]},"ok":1}`
}

// exchanges has the responses as Extended JSON. An input selects one by its index.
var exchanges = []fuzztest.Exchange{
	{Pattern: "admin.$cmd", Response: `{` + hello + `}`}, // the handshake
	{Pattern: "isMaster\x00", Response: `{"setName":"r","me":"a:1","hosts":["a:1"],` + clusterTime + `,` + hello + `}`},
	{Pattern: "ping\x00", Response: `{"ok":1,"$clusterTime":{"clusterTime":{"$timestamp":{"t":1,"i":1}}},"operationTime":{"$timestamp":{"t":1,"i":1}}}`},
	{Pattern: "buildInfo\x00", Response: `{"version":"7.0.2","versionArray":[7,0,2,0],"modules":["enterprise"],"ok":1}`},
	{Pattern: "getCmdLineOpts\x00", Response: `{"parsed":{"sharding":{"clusterRole":"shardsvr"},"security":{"enableEncryption":true}},"ok":1}`},
	{Pattern: "replSetGetConfig\x00", Response: `{"config":{"_id":"r","version":3,"members":[{"_id":0,"host":"a:1","votes":1}],"settings":{"replicaSetId":{"$oid":"0123456789abcdef01234567"}}},"ok":1}`},
	{Pattern: "replSetGetStatus\x00", Response: replicaStatus},
	{Pattern: "getDiagnosticData\x00", Response: `{"data":{"start":` + date + `,"serverStatus":` + serverStatus + `,"replSetGetStatus":` + replicaStatus + `},"ok":1}`},
	{Pattern: "listDatabases\x00", Response: `{"databases":[{"name":"shop"}],"ok":1}`},
	{Pattern: "listCollections\x00", Response: encodeCursor(`{"name":"c","type":"collection"}`)},
	{Pattern: "dbStats\x00", Response: `{"db":"shop","collections":7,"raw":{"r/a:1":{"objects":1}},"ok":1}`},
	{Pattern: "$collStats\x00", Response: encodeCursor(`{"ns":"shop.c","shard":"r","storageStats":{"size":7,"indexSizes":{"_id_":1}},"latencyStats":{"reads":{"ops":1}}}`)},
	{Pattern: "$indexStats\x00", Response: encodeCursor(`{"name":"_id_","key":{"_id":1},"shard":"r","accesses":{"ops":{"$numberLong":"7"},"since":` + date + `}}`)},
	{Pattern: "currentOp\x00", Response: `{"inprog":[{"opid":1,"op":"query","ns":"shop.c","desc":"conn1","microsecs_running":{"$numberLong":"7"}}],"ok":1}`},
	{Pattern: "\x02top\x00", Response: `{"totals":{"note":"n","shop.c":{"total":{"time":1,"count":7}}},"ok":1}`},
	{Pattern: "getParameter\x00", Response: `{"featureCompatibilityVersion":{"version":"7.0"},"ok":1}`},
	{Pattern: "system.profile\x00", Response: encodeCursor(`{"n":7}`)},
	{Pattern: "oplog.rs\x00", Response: encodeCursor(`{"ts":{"$timestamp":{"t":1,"i":1}}}`)},
	{Pattern: "balancerStatus\x00", Response: `{"mode":"full","inBalancerRound":false,"ok":1}`},
	{Pattern: "shardIdentity\x00", Response: encodeCursor(`{"configsvrConnectionString":"c/c:1"}`)},
	{Pattern: "getShardMap\x00", Response: `{"map":{"config":"c/c:1","r":"r/a:1"},"ok":1}`},
	{Pattern: "pbmConfig\x00", Response: encodeCursor(`{"pitr":{"enabled":true}}`)},
	{Pattern: "pbmBackups\x00", Response: encodeCursor(`{"name":"b","opid":"o","status":"done","size":7,"start_ts":10,"last_transition_ts":15,"replsets":[{"name":"r","node":"a:1"}]}`)},
	{Pattern: "pbmAgents\x00", Response: encodeCursor(`{"n":"a:1","rs":"r","s":1,"str":"PRIMARY","hdn":false,"delay":0,"hb":{"$timestamp":{"t":1,"i":1}},"pbms":{"ok":true},"nodes":{"ok":true},"stors":{"ok":true}}`)},
	{Pattern: "\x02find\x00", Response: encodeCursor(`{"_id":"shop.c","clusterId":{"$oid":"0123456789abcdef01234567"},"partitioned":true,"uuid":{"$binary":{"base64":"AA==","subType":"04"}}}`)},
	{Pattern: "\x02aggregate\x00", Response: encodeCursor(`{"_id":"r","n":1,"count":1,"shard":"r","nChunks":7}`)},
	{Pattern: "", Response: `{"ok":0,"code":59,"codeName":"CommandNotFound","errmsg":"no such command"}`},
}

// wantedMetrics has a metric of each collector, for a member of a replica set and for a router.
var wantedMetrics = map[bool][]string{
	false: {
		`mongodb_up{cluster_role="mongod"} 1`, "mongodb_collstats_storageStats_size{", "mongodb_indexstats_accesses_ops{", "mongodb_ss_uptime{",
		`mongodb_version_info{edition="Enterprise",mongodb="7.0.2"`, "mongodb_dbstats_collections{", "mongodb_currentop_query_uptime{", "mongodb_profile_slow_query_count{",
		"mongodb_top_total_count{", "mongodb_myState{", "mongodb_rs_cfg_version{", "mongodb_fcv_feature_compatibility_version{",
		"mongodb_pbm_cluster_pitr_backup_enabled 1", `mongodb_pbm_agent_status{host="a:1",replica_set="r",role="P",self="1"} 0`,
		`mongodb_pbm_backup_duration_seconds{host="a:1",name="b",opid="o",replica_set="r",self="1",status="done",type="logical"} 5`,
	},
	true: {`mongodb_up{cluster_role="mongos"} 1`, "mongodb_shards_collection_chunks_count{", `mongodb_pbm_agent_status{host="a:1",replica_set="c",role="",self="0"} 1`},
}

// encodeMessage returns the message for a document in Extended JSON, or nil if that is invalid.
func encodeMessage(text []byte, isHandshake bool) []byte {
	var document bson.Raw
	if bson.UnmarshalExtJSON(text, false, &document) != nil {
		return nil
	}
	return frameDocument(document, isHandshake)
}

func frameDocument(document []byte, isHandshake bool) []byte {
	header := make([]byte, 21)
	binary.LittleEndian.PutUint32(header[12:], opMsg)
	if isHandshake {
		header = make([]byte, 36)
		header[12], header[32] = opReply, 1
	}
	binary.LittleEndian.PutUint32(header, uint32(len(header)+len(document)))
	return append(header, document...)
}

// A scenario replaces every response of one exchange. ScriptedServer.Replace would reach only the
// first of the collectors that send a command.
type scenario struct {
	isRouter bool
	exchange int
	message  []byte // nil: no replacement
}

type scriptedMongoDB struct {
	address  string
	scenario atomic.Pointer[scenario]
	omitPBM  bool
	onDial   func(address string) // nil, or a function that receives each requested address
}

func startScriptedMongoDB(t testing.TB) *scriptedMongoDB {
	m, valid := new(scriptedMongoDB), map[string][]byte{}
	for i, e := range exchanges {
		valid[e.Response] = encodeMessage([]byte(e.Response), i == 0)
	}
	routerHello := encodeMessage([]byte(`{"msg":"isdbgrid",`+clusterTime+`,`+hello+`}`), false)
	m.address = fuzztest.StartStreamServer(t, fuzztest.Script{Exchanges: exchanges, Frame: func(_, response []byte) []byte {
		switch s := m.scenario.Load(); {
		case s.message != nil && string(response) == exchanges[s.exchange].Response:
			return s.message
		case s.isRouter && string(response) == exchanges[1].Response:
			return routerHello
		}
		return valid[string(response)]
	}}).Address
	return m
}

// A confinedDialer connects to the scripted server for every address, because a response can name other servers.
type confinedDialer struct {
	guarded options.ContextDialer
	server  *scriptedMongoDB
}

func (d confinedDialer) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	if d.server.onDial != nil {
		d.server.onDial(address)
	}
	return d.guarded.DialContext(ctx, "tcp", d.server.address)
}

func (m *scriptedMongoDB) confineDialer(d options.ContextDialer) options.ContextDialer {
	return confinedDialer{d, m}
}

func (m *scriptedMongoDB) scrape(ctx context.Context, s scenario, query string, log *slog.Logger) string {
	m.scenario.Store(&s)
	on := map[string]bool{"enable_fcv": true}
	for argument := range filterNames {
		on[argument] = argument != "enable_pbm_metrics" || !m.omitPBM
	}
	w := httptest.NewRecorder()
	settings := Settings{URI: "mongodb://" + m.address + "/?" + query, Direct: true, Discover: true, Compatible: true, Collectors: on}
	newHandler(connector{settings, m.confineDialer}, log).ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil))
	return w.Body.String()
}

// shortTimeouts keeps the driver from waiting for its next check of a server that has failed.
const shortTimeouts = "connectTimeoutMS=1000&serverSelectionTimeoutMS=50"

var discardLog = slog.New(slog.DiscardHandler)

func (m *scriptedMongoDB) checkValidScrape(t testing.TB, isRouter bool) {
	t.Helper()
	page := m.scrape(t.Context(), scenario{isRouter: isRouter}, "", discardLog)
	for _, want := range wantedMetrics[isRouter] {
		if !strings.Contains(page, "\n"+want) {
			t.Fatalf("a scrape with valid responses has no line %s:\n%s", want, page)
		}
	}
}

// A readOnlyConn is a connection that returns fixed bytes.
type readOnlyConn struct {
	net.Conn
	r io.Reader
}

func (c readOnlyConn) Read(p []byte) (int, error) { return c.r.Read(p) }

// The input is a message of the wire protocol, or a document in Extended JSON, whose mutations keep
// the lengths valid. A panic may fail a collector or the scrape, if the handler recovers from it.
func FuzzMongoDBResponse(f *testing.F) {
	m := startScriptedMongoDB(f)
	for _, isRouter := range []bool{false, true} {
		m.checkValidScrape(f, isRouter)
		for i, e := range exchanges {
			f.Add(isRouter, uint8(i), true, []byte(e.Response))
			f.Add(isRouter, uint8(i), false, encodeMessage([]byte(e.Response), i == 0))
		}
	}
	// This handshake makes the clients of the PBM collector discover a replica set.
	f.Add(false, uint8(0), true, []byte(`{"setName":"r","setVersion":1,"me":"a:1","primary":"a:1","hosts":["a:1"],"passives":["b:1"],"arbiters":["d:1"],`+hello+`}`))
	f.Fuzz(func(t *testing.T, isRouter bool, exchange uint8, isJSON bool, input []byte) {
		s := scenario{isRouter, int(exchange) % len(exchanges), input}
		if isJSON {
			s.message = encodeMessage(input, s.exchange == 0)
		}
		fuzztest.CheckAllocation(t, len(input), func() {
			// The driver receives only the messages that the guard accepts.
			if s.message, _ = io.ReadAll(connguard.NewMongoDB(readOnlyConn{r: bytes.NewReader(s.message)})); len(s.message) > 0 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				m.scrape(ctx, s, shortTimeouts, discardLog)
			}
		})
	})
}
