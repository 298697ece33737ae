package exporter

import (
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/exporters/mongodb"
)

// In a build without MongoDB support, the error names the required build tag.
func TestMongoDBNeedsATag(t *testing.T) {
	if mongodb.ErrMissing == nil {
		t.Skip("built with the tag mongodb")
	}
	if _, err := decodeArguments(t, MongoDB(), `mongodb_uri = "mongodb://db:27017"`); err == nil || !strings.Contains(err.Error(), "with the tag mongodb") {
		t.Errorf("got %v", err)
	}
}

// The instance label lists all hosts of the URI, without user and password.
func TestInstanceOfMongoDBIsItsHosts(t *testing.T) {
	f := func(uri alloytypes.Secret, want string) {
		t.Helper()
		if got, err := (&mongodbArguments{URI: uri}).parseHosts(); got != want || (err == nil) != (want != "") {
			t.Errorf("%s: %q, %v; want %q", uri, got, err, want)
		}
	}
	f("mongodb://db:27017", "db:27017")
	f("mongodb://me:hush@a:1,b:2/admin?replicaSet=r", "a:1,b:2")
	f("mongodb+srv://me@db.example?tls=true", "db.example")
	f("db:27017", "")
	f("mongodb://", "")
}
