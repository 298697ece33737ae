package exporter

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"google.golang.org/api/option"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/azure"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// newFuzzedGitHub returns the GitHub exporter behind a proxy that adds the rate limits.
func newFuzzedGitHub(t testing.TB) component.Kind {
	return exportercore.NewKind("github", func(env component.Env, a githubArguments) (*exportercore.Source, error) {
		server, err := url.Parse(a.URL)
		if err != nil {
			return nil, err
		}
		proxy := httputil.NewSingleHostReverseProxy(server)
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/rate_limit" {
				proxy.ServeHTTP(w, r)
				return
			}
			for _, name := range []string{"Limit", "Remaining", "Reset"} {
				w.Header().Set("X-RateLimit-"+name, "60")
			}
		}))
		t.Cleanup(front.Close)
		a.URL = front.URL
		return openGitHub(env, a)
	})
}

// A fixedServer is the argument of a cloud exporter without a login, and its HTTP transport. It
// receives every request, because a response can name any other server.
type fixedServer struct {
	URL string `alloy:"url,attr"`
}

func (s fixedServer) RoundTrip(req *http.Request) (*http.Response, error) {
	server, err := url.Parse(s.URL)
	if err != nil {
		return nil, err
	}
	req = req.Clone(req.Context())
	req.URL.Scheme, req.URL.Host = server.Scheme, server.Host
	return http.DefaultTransport.RoundTrip(req)
}

// newFuzzedGCP returns an exporter with new collectors for each scrape, because a collector keeps
// every delta series that it has seen.
func newFuzzedGCP() component.Kind {
	return exportercore.NewKind("gcp", func(env component.Env, s fixedServer) (*exportercore.Source, error) {
		a := gcpArguments{Projects: []string{"p"}, Prefixes: []string{"a"}, IngestDelay: true}
		return &exportercore.Source{Metrics: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			list, err := a.newCollectors(r.Context(), env, &http.Client{Transport: s}, option.WithEndpoint(s.URL))
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			exportercore.NewMetricsHandler("", list...).ServeHTTP(w, r)
		})}, nil
	})
}

func encodeGCPSeries(metric, metricKind, valueType, value string) string {
	return fmt.Sprintf(`{"metric":{"type":%q,"labels":{"a":"b"}},"resource":{"type":"r","labels":{"c":"d"}},"metricKind":%q,"valueType":%q,`+
		`"points":[{"interval":{"endTime":"2026-01-02T03:04:05Z"},"value":{%s}}]}`, metric, metricKind, valueType, value)
}

type fixedToken struct{}

func (fixedToken) GetToken(context.Context, policy.TokenRequestOptions) (azcore.AccessToken, error) {
	return azcore.AccessToken{Token: "t", ExpiresOn: time.Now().Add(time.Hour)}, nil
}

// newFuzzedAzure returns an exporter with a new client for each scrape, because a client requests
// the name of a subscription only once.
func newFuzzedAzure() component.Kind {
	return exportercore.NewKind("azure", func(env component.Env, s fixedServer) (*exportercore.Source, error) {
		const endpoint = "https://azure.invalid"
		settings := azure.Settings{
			Cloud:         cloud.Configuration{Services: map[cloud.ServiceName]cloud.ServiceConfiguration{cloud.ResourceManager: {Audience: endpoint, Endpoint: endpoint}}},
			Subscriptions: []string{"s"}, Type: "t", Metrics: []string{"Egress"}, Tags: []string{"owner"}, Name: "azure_{metric}_{aggregation}_{unit}", Help: "{metric}",
		}
		options := azcore.ClientOptions{Transport: &http.Client{Transport: s}, Retry: policy.RetryOptions{MaxRetries: -1}}
		return &exportercore.Source{Metrics: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			client, err := azure.New(settings, fixedToken{}, options, env.Log)
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			newFetchHandler(client.Ask).ServeHTTP(w, r)
		})}, nil
	})
}
