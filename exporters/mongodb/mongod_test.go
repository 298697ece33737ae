//go:build mongodb

package mongodb

import (
	"flag"
	"fmt"
	"os/exec"
	"regexp"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

var mongod = flag.String("mongod", "", "path of MongoDB's server")

func TestRealServerReportsItsDocuments(t *testing.T) {
	if *mongod == "" {
		t.Skip("runs in make long")
	}
	port := fmt.Sprint(testnet.ReservePort(t))
	server := exec.CommandContext(t.Context(), *mongod, "--bind_ip", "127.0.0.1", "--port", port, "--nounixsocket", "--dbpath", t.TempDir())
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	uri := "mongodb://127.0.0.1:" + port
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Disconnect(t.Context()) }()
	if _, err := client.Database("shop").Collection("orders").InsertMany(t.Context(), []any{bson.M{}, bson.M{}, bson.M{}}); err != nil {
		t.Fatal(err)
	}
	page := scrape(t, Settings{URI: uri, Direct: true, Collectors: map[string]bool{"enable_db_stats": true, "enable_diagnostic_data": true}})
	for _, want := range []string{`mongodb_up\{.*\} 1`, `mongodb_dbstats_objects\{.*database="shop".*\} 3`} {
		if !regexp.MustCompile("(?m)^" + want + "$").MatchString(page) {
			t.Errorf("no line matches %s in\n%.3000s", want, page)
		}
	}
}
