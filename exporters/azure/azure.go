// Package azure exports the Azure Monitor metrics of the resources of one type.
//
// The metrics match azure-metrics-exporter's, except that tags cannot have parameters. That module
// is not available for divvy's version of Go.
package azure

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/arm"
	armruntime "github.com/Azure/azure-sdk-for-go/sdk/azcore/arm/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

// Settings select the resources and metrics, in the terms of Azure's API.
type Settings struct {
	Cloud         cloud.Configuration
	Subscriptions []string
	Regions       []string // each is queried for all its resources; empty: query each resource
	Filter        string   // a Resource Graph filter; excludes Regions
	Type          string   // the resource type, such as Microsoft.Storage/storageAccounts
	Namespace     string   // the metric namespace; empty: Type

	Metrics, Aggregations, Dimensions []string
	ValidateDimensions                bool
	Timespan, Interval                string // durations in ISO 8601

	Tags       []string // resource tags that become labels
	Name, Help string   // templates
}

// A Client queries Azure Monitor. It is safe for concurrent use.
type Client struct {
	settings          Settings
	endpoint          string
	pipeline          runtime.Pipeline
	log               *slog.Logger
	subscriptionNames sync.Map // by subscription ID
}

// Login returns the credentials of the environment: an application, a Kubernetes workload, the
// virtual machine or the Azure CLI. AZURE_TOKEN_CREDENTIALS selects among them. Login sends no
// requests.
func Login(c cloud.Configuration) (azcore.TokenCredential, error) {
	return azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{Cloud: c})
}

// New returns a client. It sends no requests.
func New(s Settings, credential azcore.TokenCredential, o azcore.ClientOptions, log *slog.Logger) (*Client, error) {
	o.Cloud = s.Cloud
	p, err := armruntime.NewPipeline("divvy", "v1", credential, runtime.PipelineOptions{}, &arm.ClientOptions{ClientOptions: o, DisableRPRegistration: true})
	if err != nil {
		return nil, err
	}
	return &Client{settings: s, endpoint: s.Cloud.Services[cloud.ResourceManager].Endpoint, pipeline: p, log: log}, nil
}

// doRequest sends a request and decodes the JSON response into result. Throttled requests are
// retried.
func (c *Client) doRequest(ctx context.Context, method, url string, body, result any) error {
	request, err := runtime.NewRequest(ctx, method, url)
	if err != nil {
		return err
	}
	if body != nil {
		if err := runtime.MarshalAsJSON(request, body); err != nil {
			return err
		}
	}

	response, err := c.pipeline.Do(request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		err := runtime.NewResponseError(response)
		if r, ok := errors.AsType[*azcore.ResponseError](err); ok {
			return fmt.Errorf("status %d %s", r.StatusCode, r.ErrorCode)
		}
		return err
	}
	return runtime.UnmarshalAsJSON(response, result)
}

// A resource is one result of a Resource Graph query.
type resource struct {
	ID   string            `json:"id"`
	Tags map[string]string `json:"tags"`
}

// listResources returns all resources of the type.
func (c *Client) listResources(ctx context.Context) ([]resource, error) {
	query := fmt.Sprintf(`Resources | where type =~ "%s"`, strings.ReplaceAll(c.settings.Type, `"`, `\"`))
	if c.settings.Filter != "" {
		query += " | " + c.settings.Filter
	}

	options := map[string]any{"resultFormat": "objectArray", "$top": 1000}
	var all []resource
	for {
		var page struct {
			Data []resource `json:"data"`
			Next string     `json:"$skipToken"`
		}
		err := c.doRequest(ctx, http.MethodPost, c.endpoint+"/providers/Microsoft.ResourceGraph/resources?api-version=2021-03-01",
			map[string]any{"query": query + " | project id, tags", "subscriptions": c.settings.Subscriptions, "options": options}, &page)
		if err != nil {
			return nil, fmt.Errorf("find resources: %w", err)
		}

		all = append(all, page.Data...)
		if page.Next == "" {
			return all, nil
		}
		options["$skipToken"] = page.Next
	}
}

// getSubscriptionName returns the name of a subscription; empty if that cannot be read.
func (c *Client) getSubscriptionName(ctx context.Context, id string) string {
	if name, ok := c.subscriptionNames.Load(id); ok {
		return name.(string)
	}

	var result struct {
		Name string `json:"displayName"`
	}
	if err := c.doRequest(ctx, http.MethodGet, c.endpoint+"/subscriptions/"+id+"?api-version=2022-12-01", nil, &result); err != nil {
		c.log.Warn("cannot read the name of a subscription", "subscription", id, "err", err)
		return ""
	}

	c.subscriptionNames.Store(id, result.Name)
	return result.Name
}

// maxConcurrentRequests limits the metric requests in flight.
const maxConcurrentRequests = 10

// Ask fetches the current metrics. A resource or region whose request fails is logged and omitted.
func (c *Client) Ask(ctx context.Context) (prometheus.Gatherer, error) {
	scopes, metadata, err := c.listScopes(ctx)
	if err != nil {
		return nil, err
	}

	families := familySet{}
	var mu sync.Mutex
	var requests supervise.Parallel
	semaphore := make(chan struct{}, maxConcurrentRequests)

	for _, sc := range scopes {
		for names := range slices.Chunk(c.settings.Metrics, 20) { // Azure's limit per request
			semaphore <- struct{}{}
			requests.Go(func() {
				defer func() { <-semaphore }()
				result, err := c.fetchMetrics(ctx, sc, names)
				if err != nil {
					c.log.Error("cannot read metrics from Azure", "of", sc.path, "region", sc.region, "err", err)
					return
				}
				mu.Lock()
				defer mu.Unlock()
				c.addLatestValues(families, sc, result, metadata)
			})
		}
	}
	requests.Wait()

	r := prometheus.NewRegistry()
	return r, r.Register(families)
}

// resourceMetadata holds the label values that are fetched before the metrics. All IDs are in lower
// case.
type resourceMetadata struct {
	tags          map[string]map[string]string // by resource ID
	subscriptions map[string]string            // names by subscription ID
}

// listScopes returns the scopes to query and the metadata of their resources.
func (c *Client) listScopes(ctx context.Context) ([]scope, resourceMetadata, error) {
	metadata := resourceMetadata{tags: map[string]map[string]string{}, subscriptions: map[string]string{}}
	for _, id := range c.settings.Subscriptions {
		metadata.subscriptions[strings.ToLower(id)] = c.getSubscriptionName(ctx, id)
	}

	var list []scope
	for _, id := range c.settings.Subscriptions {
		for _, region := range c.settings.Regions {
			list = append(list, scope{path: "/subscriptions/" + id, region: region})
		}
	}
	if len(list) > 0 && len(c.settings.Tags) == 0 {
		return list, metadata, nil
	}

	resources, err := c.listResources(ctx)
	if err != nil && len(list) == 0 {
		return nil, metadata, err
	}
	if err != nil {
		c.log.Warn("cannot read resource tags; their labels are empty", "err", err)
	}

	for _, r := range resources {
		metadata.tags[strings.ToLower(r.ID)] = r.Tags
		if len(c.settings.Regions) == 0 {
			list = append(list, scope{path: r.ID, resource: r.ID})
		}
	}
	return list, metadata, nil
}

// buildTagLabels converts the selected tags of a resource to labels.
func (c *Client) buildTagLabels(tags map[string]string) map[string]string {
	labels := map[string]string{}
	for _, name := range c.settings.Tags {
		labels["tag_"+invalidLabelChars.ReplaceAllString(strings.ToLower(name), "_")] = strings.TrimSpace(tags[name])
	}
	return labels
}

// addLatestValues adds the latest values of each series in result to families.
func (c *Client) addLatestValues(families familySet, sc scope, result []metric, metadata resourceMetadata) {
	for _, m := range result {
		for _, s := range m.Series {
			id, dimensions := s.parseDimensions(sc.resource)
			subscription, group, name := parseResourceID(id)
			labels := map[string]string{
				"resourceID":       strings.ToLower(id),
				"subscriptionID":   subscription,
				"subscriptionName": metadata.subscriptions[subscription],
				"resourceGroup":    group,
				"resourceName":     name,
				"metric":           m.Name.Value,
				"unit":             m.Unit,
				"interval":         c.settings.Interval,
				"timespan":         c.settings.Timespan,
			}
			maps.Copy(labels, c.buildTagLabels(metadata.tags[strings.ToLower(id)]))
			maps.Copy(labels, dimensions)

			for aggregation, value := range s.latestValues() {
				sampleLabels := maps.Clone(labels)
				sampleLabels["aggregation"] = aggregation
				families.addSample(c.settings, sampleLabels, value)
			}
		}
	}
}
