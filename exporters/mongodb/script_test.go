//go:build mongodb

package mongodb

import (
	"encoding/binary"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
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

// exchanges has the responses as Extended JSON.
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
	},
	true: {`mongodb_up{cluster_role="mongos"} 1`, "mongodb_shards_collection_chunks_count{"},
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

// startScriptedMongoDB returns the address of a member of a replica set, or of a router.
func startScriptedMongoDB(t testing.TB, isRouter bool) string {
	messages := map[string][]byte{}
	for i, e := range exchanges {
		messages[e.Response] = encodeMessage([]byte(e.Response), i == 0)
	}
	if isRouter {
		messages[exchanges[1].Response] = encodeMessage([]byte(`{"msg":"isdbgrid",`+clusterTime+`,`+hello+`}`), false)
	}

	frame := func(_, response []byte) []byte { return messages[string(response)] }
	return fuzztest.StartStreamServer(t, fuzztest.Script{Exchanges: exchanges, Frame: frame}).Address
}

// scrapeAll enables all collectors but that for PBM, which would dial the hosts in the responses.
func scrapeAll(address, query string) string {
	const collectors = "coll_stats index_stats diagnostic_data db_stats currentop_metrics profile top_metrics " +
		"replicaset_status replicaset_config shards fcv"
	s := Settings{URI: "mongodb://" + address, Direct: true, Discover: true, Compatible: true, Collectors: map[string]bool{}}
	for name := range strings.FieldsSeq(collectors) {
		s.Collectors["enable_"+name] = true
	}

	w := httptest.NewRecorder()
	New(s, slog.New(slog.DiscardHandler)).ServeHTTP(w, httptest.NewRequest("GET", "/metrics"+query, nil))
	return w.Body.String()
}

func TestEachCollectorHasMetrics(t *testing.T) {
	for isRouter, wanted := range wantedMetrics {
		page := scrapeAll(startScriptedMongoDB(t, isRouter), "")
		for _, want := range wanted {
			if !strings.Contains(page, "\n"+want) {
				t.Errorf("no line begins with %s in\n%s", want, page)
			}
		}
	}
}
