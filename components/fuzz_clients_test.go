package components

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/oauth2clientauthextension"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	otelcomponent "go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/extension/extensionauth"
	"go.uber.org/zap"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/internal/fuzztest"
	"github.com/divvy-collector/divvy/otel/members"
)

// A fuzzedClient makes one request, and reports whether the response has given a result.
type fuzzedClient struct {
	seed string
	read func(t testing.TB, response []byte) bool
}

func newKubernetesObjectClient(object kubernetesObject, contentType, seed string) fuzzedClient {
	return fuzzedClient{seed, func(t testing.TB, body []byte) bool {
		c, err := kubernetes.NewForConfig(&rest.Config{Host: "http://127.0.0.1", Transport: fuzztest.Response{Status: http.StatusOK, ContentType: contentType, Body: body}})
		if err != nil {
			t.Fatal(err)
		}
		entries, _ := object.get(t.Context(), c, remoteKubernetesArguments{Namespace: "a", Name: "a"})
		return len(entries) > 0
	}}
}

// newDNSClient returns the discoverer of discovery.dns. Its servers are those in /etc/resolv.conf,
// so the test replaces its lookup by the decoding that the lookup does.
func newDNSClient(record string) fuzzedClient {
	answer, _ := dns.NewRR("a. 1 IN " + record)
	message := new(dns.Msg).SetQuestion("a.", answer.Header().Rrtype).SetEdns0(4096, false)
	message.Answer, message.Compress = []dns.RR{answer}, true
	seed, _ := message.Pack()
	return fuzzedClient{string(seed), func(t testing.TB, response []byte) bool {
		c, registry := dnsSDArguments{Names: []string{"a"}, RefreshInterval: time.Hour, Type: "SRV"}.buildConfig(), prometheus.NewRegistry()
		d, err := c.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.DiscardHandler), Metrics: c.NewDiscovererMetrics(registry, sd.NewRefreshMetrics(registry))})
		if err != nil {
			t.Fatal(err)
		}
		lookup := reflect.ValueOf(d.(*dnsDiscoverer).Discoverer).Elem().FieldByName("lookupFn")
		reflect.NewAt(lookup.Type(), lookup.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(func(string, uint16, *slog.Logger) (*dns.Msg, error) {
			m := new(dns.Msg)
			return m, m.Unpack(response)
		}))
		ctx, cancel := context.WithCancel(t.Context())
		updates, done := make(chan []*targetgroup.Group), make(chan struct{})
		go func() { d.Run(ctx, updates); close(done) }()
		groups := <-updates
		cancel()
		<-done
		return len(groups) > 0 && len(groups[0].Targets) > 0
	}}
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
	members.CloudMap{Every: time.Hour, Timeout: time.Minute, Endpoint: url}.Run(ctx, func(list []string, _ error) {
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
	c.ClientID, c.ClientSecret, c.TokenURL = "c", "s", url
	settings := extension.Settings{ID: otelcomponent.NewID(factory.Type()), TelemetrySettings: otelcomponent.TelemetrySettings{Logger: zap.NewNop()}}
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

func encodeSecretAsProtobuf() string {
	secret, _ := (&corev1.Secret{Data: map[string][]byte{"a": []byte("b")}}).Marshal()
	envelope, _ := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "v1", Kind: "Secret"}, Raw: secret}).Marshal()
	return fmt.Sprintf("k8s\x00%s", envelope)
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
		newKubernetesObjectClient(kubernetesSecret(), runtime.ContentTypeJSON, `{"apiVersion":"v1","kind":"Secret","data":{"a":"Yg=="}}`),
		newKubernetesObjectClient(kubernetesSecret(), runtime.ContentTypeProtobuf, encodeSecretAsProtobuf()),
		newKubernetesObjectClient(kubernetesConfigMap(), runtime.ContentTypeJSON, `{"apiVersion":"v1","kind":"ConfigMap","data":{"a":"b"}}`),
		newDNSClient("SRV 1 1 80 b.a."), newDNSClient("A 10.0.0.1"), newDNSClient("MX 1 b.a."),
		newServerClient(f, `{"Instances":[{"Attributes":{"AWS_INSTANCE_IPV4":"10.0.0.1","AWS_INSTANCE_PORT":"9"}}]}`, readCloudMap),
		newServerClient(f, token, readTokenWithBlock),
		newServerClient(f, token, readTokenWithExtension),
		{`<?xml version="1.0"?><Error><Code>NoSuchKey</Code><Message>m</Message></Error>`, func(_ testing.TB, body []byte) bool {
			return strings.Contains(parseS3Error("404", body).Error(), "NoSuchKey")
		}},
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
