package cloudguard

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/prometheus/sigv4"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// A signatureRecorder is a transport that keeps the last Authorization header.
type signatureRecorder struct{ header string }

func (r *signatureRecorder) RoundTrip(req *http.Request) (*http.Response, error) {
	r.header = req.Header.Get("Authorization")
	return fuzztest.Response{Status: http.StatusOK}.RoundTrip(req)
}

// signRequest returns the signature of a new SigV4 transport, or an empty string after an error.
func signRequest(c sigv4.SigV4Config) string {
	var recorder signatureRecorder
	if signer, err := NewSigV4RoundTripper(&c, &recorder); err == nil {
		_, _ = signer.RoundTrip(httptest.NewRequest(http.MethodGet, "http://127.0.0.1/", nil))
	}
	return recorder.header
}

func TestSigV4UsesConfiguredCredentials(t *testing.T) {
	fuzztest.StartSTS(t)
	f := func(c sigv4.SigV4Config, want string) {
		t.Helper()
		c.Region = "eu-north-1"
		if got := signRequest(c); !strings.Contains(got, "Credential="+want+"/") || !strings.Contains(got, "/eu-north-1/aps/") {
			t.Errorf("got %q, want the key %s", got, want)
		}
	}
	f(sigv4.SigV4Config{}, "AssumeRoleWithWebIdentity")
	f(sigv4.SigV4Config{RoleARN: fuzztest.RoleARN}, "AssumeRole")
	f(sigv4.SigV4Config{AccessKey: "static", SecretKey: "s"}, "static")

	profiles := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(profiles, []byte("[p]\naws_access_key_id=profile\naws_secret_access_key=s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", profiles)
	f(sigv4.SigV4Config{Profile: "p"}, "profile")
}

// The client assumes a role with credentials from a web identity, so it reads both responses.
func FuzzSTSResponse(f *testing.F) {
	server := fuzztest.StartSTS(f)
	config := sigv4.SigV4Config{Region: "eu-west-1", RoleARN: fuzztest.RoleARN}
	for i, route := range server.Routes {
		f.Add(uint8(i), []byte(route.Body))
	}
	if signRequest(config) == "" {
		f.Fatal("the valid responses give no signature")
	}
	f.Fuzz(func(t *testing.T, route uint8, body []byte) {
		defer server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() { signRequest(config) })
	})
}

// A handlerTransport passes the requests for every host to a handler, without a network.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) Do(req *http.Request) (*http.Response, error) {
	if req.Body == nil {
		req.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, req)
	resp := w.Result()
	resp.Request = req
	return resp, nil
}

// The exporter, the discoverer and remote write use these credentials. The discoverer may request
// a token in a goroutine of its own, so a panic would end the process.
func FuzzEntraResponse(f *testing.F) {
	const authority = "https://login.microsoftonline.com/t"
	server := fuzztest.StartServer(f,
		fuzztest.Route{Pattern: "/identity", Body: `{"access_token":"t","expires_on":"1","resource":"r","token_type":"Bearer"}`},
		fuzztest.Route{Pattern: "/v2.0/token", Body: `{"access_token":"t","expires_in":3600,"ext_expires_in":3600,"refresh_in":60,"token_type":"Bearer",
"scope":"r/.default","id_token":"e30.eyJvaWQiOiJvIn0.","client_info":"eyJ1aWQiOiJ1In0"}`},
		fuzztest.Route{Pattern: "/openid-configuration", Body: `{"token_endpoint":"` + authority + `/oauth2/v2.0/token",
"authorization_endpoint":"` + authority + `/oauth2/v2.0/authorize","issuer":"` + authority + `/v2.0"}`},
		fuzztest.Route{Pattern: "/discovery/instance", Body: `{"tenant_discovery_endpoint":"` + authority + `/v2.0/.well-known/openid-configuration",
"metadata":[{"preferred_network":"login.microsoftonline.com","preferred_cache":"login.windows.net","aliases":["login.microsoftonline.com"]}]}`})
	for name, value := range map[string]string{
		"IDENTITY_ENDPOINT": server.URL + "/identity", "IDENTITY_HEADER": "h", "IDENTITY_SERVER_THUMBPRINT": "",
		"AZURE_AUTHORITY_HOST": "", "AZURE_REGIONAL_AUTHORITY_NAME": "", "MSAL_FORCE_REGION": "",
	} {
		f.Setenv(name, value)
	}
	options := azcore.ClientOptions{Transport: handlerTransport{server}, Retry: policy.RetryOptions{MaxRetries: -1}}
	requestTokens := func(t testing.TB, route uint8) error {
		var credential azcore.TokenCredential
		var err error
		if int(route)%len(server.Routes) == 0 {
			credential, err = azidentity.NewManagedIdentityCredential(&azidentity.ManagedIdentityCredentialOptions{ClientOptions: options})
		} else {
			credential, err = azidentity.NewClientSecretCredential("t", "c", "s", &azidentity.ClientSecretCredentialOptions{ClientOptions: options})
		}
		if err != nil {
			t.Fatal(err)
		}
		// Managed identities share one cache in the process. A request with claims bypasses it.
		request := policy.TokenRequestOptions{Scopes: []string{"r/.default"}}
		_, _ = credential.GetToken(context.Background(), request)
		_, _ = credential.GetToken(context.Background(), request) // reads the cache
		request.Claims = `{"a":1}`
		_, err = credential.GetToken(context.Background(), request)
		return err
	}
	for i, route := range server.Routes {
		if err := requestTokens(f, uint8(i)); err != nil {
			f.Fatalf("the valid responses give no token: %v", err)
		}
		f.Add(uint8(i), []byte(route.Body))
	}
	f.Fuzz(func(t *testing.T, route uint8, body []byte) {
		defer server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() { _ = requestTokens(t, route) })
	})
}
