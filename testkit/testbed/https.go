package testbed

import (
	"crypto/rand"
	"errors"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

// HTTPS describes a server that requires TLS and a bearer token. It offers HTTP/2, like the kubelet.
type HTTPS struct {
	Addr string // host:port; empty: there is no such server
	Dir  string // receives the files ca.pem and token, for the clients
}

// BindFlags defines the flags that Args returns.
func (s *HTTPS) BindFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.Addr, "https", "", "also listen on `host:port`, with TLS and a bearer token")
	fs.StringVar(&s.Dir, "credentials", ".", "with -https: write ca.pem and token to this `directory`")
}

// Args returns s as command-line flags.
func (s HTTPS) Args() []string { return []string{"-https=" + s.Addr, "-credentials=" + s.Dir} }

// Serve writes new credentials and starts the server, like the function Serve.
func (s HTTPS) Serve(hosts int, h http.Handler) (*Server, error) {
	cert := testcert.New("testbed")
	token := strings.Repeat(rand.Text(), 40) // as long as a service account's
	err := errors.Join(
		os.WriteFile(filepath.Join(s.Dir, "ca.pem"), cert.CertPEM, 0o600),
		os.WriteFile(filepath.Join(s.Dir, "token"), []byte(token), 0o600))
	if err != nil {
		return nil, err
	}

	checkToken := func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			http.Error(w, "wrong token", http.StatusUnauthorized)
			return
		}
		h.ServeHTTP(w, r)
	}
	server := &http.Server{Handler: http.HandlerFunc(checkToken), TLSConfig: cert.NewServerConfig("h2", "http/1.1")}
	return startServer(s.Addr, hosts, server)
}
