package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestClientFollowsTheCredentialsInAKubeconfig(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("Authorization"))
	}))
	defer server.Close()

	path := filepath.Join(t.TempDir(), "kubeconfig")
	write := func(url, token string) {
		content := fmt.Appendf(nil, `current-context: a
clusters: [{name: a, cluster: {server: %q, insecure-skip-tls-verify: true}}]
contexts: [{name: a, context: {cluster: a, user: a}}]
users: [{name: a, user: {token: %s}}]`, url, token)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	write(server.URL, "old")
	client, err := New(Config{File: path})
	if err != nil {
		t.Fatal(err)
	}

	f := func(url, token, want string) {
		t.Helper()
		write(url, token)
		got, err := client.CoreV1().RESTClient().Get().DoRaw(t.Context())
		if err != nil || string(got) != "Bearer "+want {
			t.Errorf("got %q, %v; want the token %s", got, err, want)
		}
	}
	f(server.URL, "old", "old")
	f(server.URL, `"incomplete`, "old")
	f(server.URL, "renewed", "renewed")
	f(server.URL+"/other", "foreign", "renewed")
}
