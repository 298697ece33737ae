package components

import (
	"context"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/oauth2clientauthextension"
	"github.com/prometheus/common/config"
	otelcomponent "go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/extension/extensionauth"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/otel/loadbalance"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A fuzzedClient makes one request, and reports whether the response has given a result.
type fuzzedClient struct {
	seed string
	read func(t testing.TB, response []byte) bool
}

// newServerClient returns a client whose server on loopback returns the response.
func newServerClient(f *testing.F, seed string, read func(t testing.TB, url string) bool) fuzzedClient {
	server := fuzztest.StartServer(f, fuzztest.Route{})
	return fuzzedClient{seed, func(t testing.TB, body []byte) bool {
		defer server.Replace(0, body)()
		return read(t, server.URL)
	}}
}

func readCloudMap(t testing.TB, url string) (found bool) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	loadbalance.CloudMapFinder{Every: time.Hour, Timeout: time.Minute, Endpoint: url}.Run(ctx, func(list []string, _ error) {
		found = len(list) > 0
		cancel()
	})
	return found
}

// sendRequest reports whether transport has obtained a token and sent a request.
func sendRequest(transport http.RoundTripper, url string) bool {
	client := &http.Client{Transport: transport}
	defer client.CloseIdleConnections()
	resp, err := client.Get(url)
	return err == nil && resp.Body.Close() == nil
}

// readTokenWithBlock uses the client behind the block oauth2.
func readTokenWithBlock(t testing.TB, url string) bool {
	transport, err := config.NewRoundTripperFromConfig(config.HTTPClientConfig{OAuth2: &config.OAuth2{ClientID: "c", TokenURL: url}}, "test", config.WithKeepAlivesDisabled())
	if err != nil {
		t.Fatal(err)
	}
	return sendRequest(transport, url)
}

// readTokenWithExtension uses the client of otelcol.auth.oauth2.
func readTokenWithExtension(t testing.TB, url string) bool {
	factory := oauth2clientauthextension.NewFactory()
	c := factory.CreateDefaultConfig().(*oauth2clientauthextension.Config)
	c.ClientID = "c"
	c.ClientSecret = "s"
	c.TokenURL = url
	settings := extension.Settings{ID: otelcomponent.NewID(factory.Type()), Logger: zap.NewNop()}
	e, err := factory.Create(t.Context(), settings, c)
	if err != nil {
		t.Fatal(err)
	}
	transport, err := e.(extensionauth.HTTPClient).RoundTripper(fuzztest.Response{Status: http.StatusOK})
	if err != nil {
		t.Fatal(err)
	}
	return sendRequest(transport, url)
}

// The first argument of an input selects the client, so a new one belongs at the end of the list.
func FuzzClientResponse(f *testing.F) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "k", "AWS_SECRET_ACCESS_KEY": "s", "AWS_REGION": "eu-west-1", "AWS_PROFILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		f.Setenv(name, value)
	}
	// The extension clones this transport for each input, and does not close its connections.
	original := http.DefaultTransport
	http.DefaultTransport = &http.Transport{DisableKeepAlives: true}
	f.Cleanup(func() { http.DefaultTransport = original })

	const token = `{"access_token":"t","token_type":"bearer","expires_in":60,"refresh_token":"r"}`
	clients := []fuzzedClient{
		newServerClient(f, `{"Instances":[{"Attributes":{"AWS_INSTANCE_IPV4":"10.0.0.1","AWS_INSTANCE_PORT":"9"}}]}`, readCloudMap),
		newServerClient(f, token, readTokenWithBlock),
		newServerClient(f, token, readTokenWithExtension),
	}
	for i, c := range clients {
		if !c.read(f, []byte(c.seed)) {
			f.Fatalf("client %d has no result for its valid response", i)
		}
		f.Add(uint8(i), []byte(c.seed))
	}
	f.Fuzz(func(t *testing.T, client uint8, response []byte) {
		fuzztest.CheckAllocation(t, len(response), func() { fuzztest.Pick(clients, client).read(t, response) })
	})
}
