package httpauth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/common/config"
)

func TestAllClientsSendSecretsWithoutAByteOrderMark(t *testing.T) {
	ConfigureLibraries()
	received := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/token" {
			received <- r.Header.Get("Authorization")
			return
		}
		_, secret, _ := r.BasicAuth()
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "for-%s", "token_type": "Bearer"}`, secret)
	}))
	defer server.Close()

	path := filepath.Join(t.TempDir(), "secret")
	f := func(cfg config.HTTPClientConfig, want string) {
		t.Helper()
		for _, content := range []string{"\xef\xbb\xbfjam\r\n", "\xff\xfej\x00a\x00m\x00\r\x00\n\x00"} {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}

			for _, build := range []func(config.HTTPClientConfig, string, ...config.HTTPClientOption) (*http.Client, error){NewClient, config.NewClientFromConfig} {
				client, err := build(cfg, "test")
				if err != nil {
					t.Fatal(err)
				}
				resp, err := client.Get(server.URL)
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
				client.CloseIdleConnections()
				if got := <-received; got != want {
					t.Errorf("%q is sent as %q; want %q", content, got, want)
				}
			}

			if source := New(cfg); source != nil {
				if c, err := source.Load(); err != nil || !strings.HasSuffix(c.Authorization, want+"\r\n") {
					t.Errorf("%q gives %+v, %v; want %q", content, c, err, want)
				}
			}
		}
	}
	f(config.HTTPClientConfig{BearerTokenFile: path}, "Bearer jam")
	f(config.HTTPClientConfig{Authorization: &config.Authorization{Type: "Key", CredentialsFile: path}}, "Key jam")
	f(config.HTTPClientConfig{BasicAuth: &config.BasicAuth{Username: "u", PasswordFile: path}}, "Basic dTpqYW0=")
	f(config.HTTPClientConfig{OAuth2: &config.OAuth2{ClientID: "id", ClientSecretFile: path, TokenURL: server.URL + "/token"}}, "Bearer for-jam")
}
