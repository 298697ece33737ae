package otelcol

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// useKubeconfigWithTwoClusters sets up the contexts test, which is the current one, and prod.
// The UID of every object is the name of its context.
func useKubeconfigWithTwoClusters(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"metadata": {"uid": %q}}`, strings.Split(r.URL.Path, "/")[1])
	}))
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	content := fmt.Sprintf(`{current-context: test,
  clusters: [{name: test, cluster: {server: "%[1]s/test"}}, {name: prod, cluster: {server: "%[1]s/prod"}}],
  contexts: [{name: test, context: {cluster: test}}, {name: prod, context: {cluster: prod}}]}`, server.URL)
	if err := os.WriteFile(file, []byte("---\n"+content), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", file)
	t.Setenv("K8S_NODE_NAME", "node")
}
