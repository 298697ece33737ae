package kubetest

import (
	"fmt"
	"os"
	"path/filepath"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Config returns the administrator's client configuration, which has no rate limit.
func (s *Server) Config() *rest.Config { return s.ConfigOf(adminToken) }

// ConfigOf returns a client configuration that authenticates with token.
func (s *Server) ConfigOf(token string) *rest.Config {
	return &rest.Config{
		Host:           s.URL(),
		BearerToken:    token,
		CAFile:         s.caFile(),
		QPS:            -1,
		WarningHandler: rest.NoWarnings{},
	}
}

// caFile returns the path of the API server's self-signed certificate.
func (s *Server) caFile() string { return s.path("apiserver.crt") }

// Token returns a token for an existing service account. It is valid for an hour.
func (s *Server) Token(namespace, account string) string {
	s.t.Helper()
	hour := int64(3600)
	request := &authentication.TokenRequest{Spec: authentication.TokenRequestSpec{ExpirationSeconds: &hour}}
	got, err := s.client.CoreV1().ServiceAccounts(namespace).CreateToken(s.t.Context(), account, request, metav1.CreateOptions{})
	if err != nil {
		s.t.Fatal(fmt.Errorf("request a token for %s/%s: %w", namespace, account, err))
	}
	return got.Status.Token
}

// Mount writes the directory that a pod with the service account would have mounted at
// /var/run/secrets/kubernetes.io/serviceaccount, and returns its path.
func (s *Server) Mount(namespace, account string) string {
	s.t.Helper()
	dir, err := os.MkdirTemp(s.dir, "mount-")
	if err != nil {
		s.t.Fatal(err)
	}
	caCert, err := os.ReadFile(s.caFile())
	if err != nil {
		s.t.Fatal(err)
	}
	for name, text := range map[string]string{
		"token": s.Token(namespace, account), "namespace": namespace, "ca.crt": string(caCert),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	return dir
}

// Kubeconfig writes a kubeconfig file with a token, and returns its path. An empty token selects
// the administrator.
func (s *Server) Kubeconfig(token string) string {
	s.t.Helper()
	if token == "" {
		token = adminToken
	}
	c := api.NewConfig()
	c.Clusters["c"] = &api.Cluster{Server: s.URL(), CertificateAuthority: s.caFile()}
	c.AuthInfos["u"] = &api.AuthInfo{Token: token}
	c.Contexts["x"] = &api.Context{Cluster: "c", AuthInfo: "u"}
	c.CurrentContext = "x"
	dir, err := os.MkdirTemp(s.dir, "kubeconfig-")
	if err != nil {
		s.t.Fatal(err)
	}
	path := filepath.Join(dir, "config")
	if err := clientcmd.WriteToFile(*c, path); err != nil {
		s.t.Fatal(err)
	}
	return path
}
