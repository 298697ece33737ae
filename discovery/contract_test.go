package discovery_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/discovery/discoverytest"
)

// encodeGroup returns one target group in the JSON format of file and HTTP discovery.
func encodeGroup(addresses []string) []byte {
	if len(addresses) == 0 {
		return []byte(`[]`)
	}
	text, err := json.Marshal([]any{map[string]any{"targets": addresses, "labels": map[string]string{"env": "test"}}})
	if err != nil {
		panic(fmt.Sprintf("BUG: marshal strings: %v", err))
	}
	return text
}

func TestFileProviderContract(t *testing.T) {
	discoverytest.TestProvider(t, func(t *testing.T) discoverytest.Source {
		path := filepath.Join(t.TempDir(), "targets.json")
		return discoverytest.Source{
			Config: &discovery.Files{Paths: []string{path}, Every: 20 * time.Millisecond},
			Set: func(t *testing.T, addresses ...string) {
				t.Helper()
				next := path + ".next"
				if err := os.WriteFile(next, encodeGroup(addresses), 0o600); err != nil {
					t.Fatal(err)
				}
				if err := os.Rename(next, path); err != nil {
					t.Fatal(err)
				}
			},
		}
	})
}

func TestHTTPProviderContract(t *testing.T) {
	discoverytest.TestProvider(t, func(t *testing.T) discoverytest.Source {
		var body atomic.Value
		body.Store(encodeGroup(nil))
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Connection", "close")
			_, _ = w.Write(body.Load().([]byte))
		}))
		t.Cleanup(srv.Close)
		return discoverytest.Source{
			Config: &discovery.Server{URL: srv.URL, Every: 20 * time.Millisecond, HTTP: config.DefaultHTTPClientConfig},
			Set:    func(_ *testing.T, addresses ...string) { body.Store(encodeGroup(addresses)) },
		}
	})
}
