package sdguard

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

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
