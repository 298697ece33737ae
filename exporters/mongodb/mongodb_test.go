//go:build mongodb

package mongodb

import (
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// startFakeServer starts a server for MongoDB's wire protocol and returns its address. It selects a
// response by the command name, and rejects other commands as unknown.
func startFakeServer(t *testing.T, responses map[string]bson.D) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				for serveMessage(c, responses) == nil {
				}
			}()
		}
	}()
	return l.Addr().String()
}

const (
	opReply = 1
	opQuery = 2004 // the first message of a connection
	opMsg   = 2013
)

// serveMessage responds to one message:
//
//	| length | id | response to | operation | flags… | document |
func serveMessage(c net.Conn, responses map[string]bson.D) error {
	header := make([]byte, 16)
	if _, err := io.ReadFull(c, header); err != nil {
		return err
	}
	body := make([]byte, binary.LittleEndian.Uint32(header)-16)
	if _, err := io.ReadFull(c, body); err != nil {
		return err
	}
	operation, prefix := uint32(opMsg), make([]byte, 5)
	document := body[5:]
	if binary.LittleEndian.Uint32(header[12:]) == opQuery {
		operation, prefix = opReply, make([]byte, 20)
		prefix[16] = 1 // the number of documents
		document = body[4+strings.IndexByte(string(body[4:]), 0)+1+8:]
	}
	var command bson.D
	if err := bson.Unmarshal(document[:binary.LittleEndian.Uint32(document)], &command); err != nil {
		return err
	}
	reply, ok := responses[command[0].Key]
	if !ok {
		reply = bson.D{{Key: "ok", Value: 0.0}, {Key: "code", Value: int32(59)}, {Key: "codeName", Value: "CommandNotFound"}, {Key: "errmsg", Value: "no such command"}}
	}
	text, err := bson.Marshal(reply)
	if err != nil {
		return err
	}
	out := binary.LittleEndian.AppendUint32(nil, uint32(16+len(prefix)+len(text)))
	out = append(out, 0, 0, 0, 0)
	out = append(out, header[4:8]...)
	out = binary.LittleEndian.AppendUint32(out, operation)
	_, err = c.Write(append(append(out, prefix...), text...))
	return err
}

func scrape(t *testing.T, s Settings) string {
	w := httptest.NewRecorder()
	New(s, slog.New(slog.NewTextHandler(t.Output(), nil))).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}

// The first response has the metrics of all enabled collectors.
func TestFirstScrapeIsComplete(t *testing.T) {
	ok := bson.E{Key: "ok", Value: 1.0}
	hello := bson.D{{Key: "ismaster", Value: true}, {Key: "isWritablePrimary", Value: true}, {Key: "maxBsonObjectSize", Value: int32(16 << 20)},
		{Key: "maxMessageSizeBytes", Value: int32(48000000)}, {Key: "maxWriteBatchSize", Value: int32(100000)}, {Key: "maxWireVersion", Value: int32(21)}, ok}
	address := startFakeServer(t, map[string]bson.D{
		"isMaster": hello, "ismaster": hello, "hello": hello, "ping": {ok}, "endSessions": {ok},
		"buildInfo":     {{Key: "version", Value: "7.0.2"}, {Key: "modules", Value: bson.A{}}, ok},
		"listDatabases": {{Key: "databases", Value: bson.A{bson.D{{Key: "name", Value: "shop"}}}}, ok},
		"dbStats":       {{Key: "db", Value: "shop"}, {Key: "collections", Value: int32(7)}, ok},
	})
	page := scrape(t, Settings{URI: "mongodb://" + address, Direct: true, Collectors: map[string]bool{"enable_db_stats": true}})
	for _, want := range []string{`mongodb_up{cluster_role="mongod"} 1`, `mongodb_dbstats_collections{`} {
		if !strings.Contains(page, "\n"+want) {
			t.Errorf("no line begins with %s in\n%s", want, page)
		}
	}
}

func TestUnreachableServerIsDown(t *testing.T) {
	page := scrape(t, Settings{URI: "mongodb://" + testnet.ReserveAddr(t) + "/?connectTimeoutMS=100&serverSelectionTimeoutMS=100"})
	if !strings.Contains(page, `mongodb_up{cluster_role=""} 0`) {
		t.Errorf("mongodb_up is not 0 in\n%s", page)
	}
}
