// Package azure tells what Azure Monitor knows about resources of one type.
//
// The metrics are those of azure-metrics-exporter, but for the parameters that its tags can
// have. Its module cannot be had for divvy's version of Go.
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

	"github.com/divvy-collector/divvy/internal/supervise"
)

// Settings say what is asked, in the words of Azure's API.
type Settings struct {
	Cloud         cloud.Configuration
	Subscriptions []string
	Regions       []string // all resources of these are asked for at once; none: one by one
	Filter        string   // of the resource graph; without Regions
	Type          string   // of the resources, such as Microsoft.Storage/storageAccounts
	Namespace     string   // of the metrics; empty: the type

	Metrics, Aggregations, Dimensions []string
	ValidateDimensions                bool
	Timespan, Interval                string // durations in ISO 8601

	Tags       []string // of resources that become labels
	Name, Help string   // templates
}

// A Client asks Azure. It is safe for concurrent use.
type Client struct {
	settings          Settings
	endpoint          string
	pipeline          runtime.Pipeline
	log               *slog.Logger
	subscriptionNames sync.Map // of subscriptions, by ID
}

// Login returns the credentials that the environment has: those of an application, of a
// workload in Kubernetes, of the virtual machine, or of the program az.
// AZURE_TOKEN_CREDENTIALS chooses among them. It asks nobody yet.
func Login(c cloud.Configuration) (azcore.TokenCredential, error) {
	return azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{ClientOptions: azcore.ClientOptions{Cloud: c}})
}

// New returns a client. It asks nobody.
func New(s Settings, credential azcore.TokenCredential, o azcore.ClientOptions, log *slog.Logger) (*Client, error) {
	o.Cloud = s.Cloud
	p, err := armruntime.NewPipeline("divvy", "v1", credential, runtime.PipelineOptions{}, &arm.ClientOptions{ClientOptions: o, DisableRPRegistration: true})
	if err != nil {
		return nil, err
	}
	return &Client{settings: s, endpoint: s.Cloud.Services[cloud.ResourceManager].Endpoint, pipeline: p, log: log}, nil
}

// doRequest sends a request and reads its answer, which is JSON. A busy Azure is asked again.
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

// A resource is what the resource graph says about one.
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

// maxConcurrentRequests is how many requests for metrics are under way at a time.
const maxConcurrentRequests = 10

// Ask returns what Azure says now. Places without an answer are logged and left out.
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
		for names := range slices.Chunk(c.settings.Metrics, 20) { // more are refused
			semaphore <- struct{}{}
			requests.Go(func() {
				defer func() { <-semaphore }()
				result, err := c.fetchMetrics(ctx, sc, names)
				if err != nil {
					c.log.Warn("Azure has no metrics", "of", sc.path, "region", sc.region, "err", err)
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

// resourceMetadata is what is known before metrics are asked for. All IDs are in small letters.
type resourceMetadata struct {
	tags          map[string]map[string]string // of resources
	subscriptions map[string]string            // names
}

// listScopes returns what metrics are asked for.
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
		c.log.Warn("labels of tags are empty", "err", err)
	}
	for _, r := range resources {
		metadata.tags[strings.ToLower(r.ID)] = r.Tags
		if len(c.settings.Regions) == 0 {
			list = append(list, scope{path: r.ID, resource: r.ID})
		}
	}
	return list, metadata, nil
}

// buildTagLabels returns the labels that tags of a resource become.
func (c *Client) buildTagLabels(tags map[string]string) map[string]string {
	labels := map[string]string{}
	for _, name := range c.settings.Tags {
		labels["tag_"+invalidLabelChars.ReplaceAllString(strings.ToLower(name), "_")] = strings.TrimSpace(tags[name])
	}
	return labels
}

// addLatestValues adds the last values of an answer.
func (c *Client) addLatestValues(families familySet, sc scope, result []metric, metadata resourceMetadata) {
	for _, m := range result {
		for _, s := range m.Series {
			id, dimensions := s.parseDimensions(sc.resource)
			subscription, group, name := parseResourceID(id)
			labels := map[string]string{
				"resourceID": strings.ToLower(id), "subscriptionID": subscription, "subscriptionName": metadata.subscriptions[subscription],
				"resourceGroup": group, "resourceName": name,
				"metric": m.Name.Value, "unit": m.Unit, "interval": c.settings.Interval, "timespan": c.settings.Timespan,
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
