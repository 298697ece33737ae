package azure

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/prometheus/common/expfmt"
)

type fakeCredential struct{}

func (fakeCredential) GetToken(context.Context, policy.TokenRequestOptions) (azcore.AccessToken, error) {
	return azcore.AccessToken{Token: "t", ExpiresOn: time.Now().Add(time.Hour)}, nil
}

// scrapeFakeAzure returns the metrics of a fake Azure, whose responses follow the API
// documentation.
func scrapeFakeAzure(t *testing.T, s Settings, respond func(path string, r *http.Request, body string) (int, string)) (string, error) {
	t.Helper()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After-Ms", "1")
		status, text := respond(r.URL.Path, r, string(body))
		w.WriteHeader(status)
		io.WriteString(w, text)
	}))
	t.Cleanup(server.Close)
	s.Cloud = cloud.Configuration{ActiveDirectoryAuthorityHost: server.URL, Services: map[cloud.ServiceName]cloud.ServiceConfiguration{
		cloud.ResourceManager: {Audience: server.URL, Endpoint: server.URL},
	}}
	s.Name = "azure_{type}_{metric}_{aggregation}_{unit}"
	s.Help = "{metric} of {type}"
	s.Timespan = "PT5M"
	s.Interval = "PT1M"
	c, err := New(s, fakeCredential{}, azcore.ClientOptions{Transport: server.Client()}, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	g, err := c.Ask(t.Context())
	if err != nil {
		return "", err
	}
	list, err := g.Gather()
	if err != nil {
		t.Error(err)
	}
	var page strings.Builder
	text := expfmt.NewEncoder(&page, expfmt.NewFormat(expfmt.TypeTextPlain))
	for _, family := range list {
		if err := text.Encode(family); err != nil {
			t.Error(err)
		}
	}
	return page.String(), nil
}

const subscriptionResponse = `{"subscriptionId": "Sub1", "displayName": "Shop"}`

func formatResourceID(name string) string {
	return "/subscriptions/Sub1/resourceGroups/Web/providers/Microsoft.Storage/storageAccounts/" + name
}

// formatMetricsResponse returns a response with two points, of which the second has no value yet.
func formatMetricsResponse(metadata string) string {
	return `{"value": [{"name": {"value": "Egress"}, "unit": "Bytes", "timeseries": [{"metadatavalues": [` + metadata + `],
		"data": [{"timeStamp": "2026-12-22T08:00:00Z", "total": 7}, {"timeStamp": "2026-12-22T08:01:00Z"}]}]}]}`
}

// Resources on a second page are queried too, even if the first requests are throttled.
func TestAllResourcesAreQueried(t *testing.T) {
	var mu sync.Mutex
	seen := map[string]bool{}
	s := Settings{Subscriptions: []string{"Sub1"}, Type: "Microsoft.Storage/storageAccounts", Metrics: []string{"Egress"}, Tags: []string{"owner"}}
	page, err := scrapeFakeAzure(t, s, func(path string, _ *http.Request, body string) (int, string) {
		mu.Lock()
		defer mu.Unlock()
		if !seen[path] {
			seen[path] = true
			return http.StatusTooManyRequests, `{"error": {"code": "TooManyRequests", "message": "Too many requests"}}`
		}
		switch {
		case path == "/subscriptions/Sub1":
			return 200, subscriptionResponse
		case strings.HasSuffix(path, "/Microsoft.ResourceGraph/resources") && !strings.Contains(body, "$skipToken"):
			return 200, `{"data": [{"id": "` + formatResourceID("A") + `", "tags": {"owner": "me"}}], "$skipToken": "more"}`
		case strings.HasSuffix(path, "/Microsoft.ResourceGraph/resources"):
			return 200, `{"data": [{"id": "` + formatResourceID("B") + `", "tags": null}]}`
		}
		return 200, formatMetricsResponse("")
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, account := range []struct{ name, owner string }{{"a", "me"}, {"b", ""}} {
		want := fmt.Sprintf(`azure_microsoft_storage_storageaccounts_egress_total_bytes{interval="PT1M",resourceGroup="web",resourceID=%q,resourceName=%q,`+
			`subscriptionID="sub1",subscriptionName="Shop",tag_owner=%q,timespan="PT5M"} 7`, strings.ToLower(formatResourceID(account.name)), account.name, account.owner)
		if !strings.Contains(page, want) {
			t.Errorf("no %s in\n%s", want, page)
		}
	}
}

func TestRegionIsQueriedInOneRequest(t *testing.T) {
	s := Settings{Subscriptions: []string{"Sub1"}, Regions: []string{"westeurope"}, Type: "Microsoft.Storage/storageAccounts", Metrics: []string{"Egress"}, Dimensions: []string{"ApiName"}}
	page, err := scrapeFakeAzure(t, s, func(path string, r *http.Request, _ string) (int, string) {
		if path == "/subscriptions/Sub1" {
			return 200, subscriptionResponse
		}
		q := r.URL.Query()
		if q.Get("region") != "westeurope" || q.Get("$filter") != "Microsoft.ResourceId eq '*' and ApiName eq '*'" || q.Get("metricnamespace") != s.Type {
			t.Errorf("unexpected query %v", q)
		}
		return 200, formatMetricsResponse(`{"name": {"value": "Microsoft.ResourceId"}, "value": "` + formatResourceID("A") + `"}, {"name": {"value": "apiname"}, "value": "GetBlob"}`)
	})
	if err != nil || !strings.Contains(page, `dimension="GetBlob"`) || !strings.Contains(page, `resourceName="a"`) {
		t.Errorf("%v, got\n%s", err, page)
	}
}

func TestRejectedRequestIsAnError(t *testing.T) {
	s := Settings{Subscriptions: []string{"Sub1"}, Type: "t", Metrics: []string{"m"}}
	_, err := scrapeFakeAzure(t, s, func(string, *http.Request, string) (int, string) {
		return http.StatusUnauthorized, `{"error": {"code": "ExpiredAuthenticationToken", "message": "The access token expiry UTC time is earlier than current UTC time"}}`
	})
	if err == nil || !strings.Contains(err.Error(), "ExpiredAuthenticationToken") {
		t.Errorf("got %v", err)
	}
}

func TestNoResourcesYieldNoMetrics(t *testing.T) {
	s := Settings{Subscriptions: []string{"Sub1"}, Type: "t", Metrics: []string{"m"}}
	page, err := scrapeFakeAzure(t, s, func(string, *http.Request, string) (int, string) { return 200, `{"data": []}` })
	if page != "" || err != nil {
		t.Errorf("%v, got\n%s", err, page)
	}
}
