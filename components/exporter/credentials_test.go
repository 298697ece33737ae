package exporter

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestCredentialFilesAreWatched(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte("a"), 0o600); err != nil {
		t.Fatal(err)
	}

	f := func(k component.Kind, args any) {
		t.Helper()
		if !k.CachesCredentials(args) || filewatch.FindCredentials(args).Stat() != filewatch.StatFile(path) {
			t.Errorf("the file of %s is not watched", k.Name)
		}
	}
	f(Redis(), redisArguments{PasswordFile: path})
	f(Kafka(), kafkaArguments{CAFile: path})
	f(GitHub(), githubArguments{TokenFile: path})
	f(Elasticsearch(), elasticsearchArguments{CAFile: path})
	f(MongoDB(), mongodbArguments{URI: alloytypes.Secret("mongodb://a,b/?tls=true&tlsCAFile=" + path)})
}
