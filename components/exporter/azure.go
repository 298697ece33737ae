package exporter

import (
	"crypto/md5"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/azure"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Azure returns the component type prometheus.exporter.azure.
func Azure() component.Kind { return exportercore.NewKind("azure", openAzure) }

// The fields must stay in Alloy's order, because the instance label is a hash of their YAML.
type azureArguments struct {
	Subscriptions      []string `alloy:"subscriptions,attr" yaml:"subscriptions"`
	Filter             string   `alloy:"resource_graph_query_filter,attr,optional" yaml:"resource_graph_query_filter"`
	Regions            []string `alloy:"regions,attr,optional" yaml:"regions"` // an alternative to Filter that needs fewer requests
	Type               string   `alloy:"resource_type,attr" yaml:"resource_type"`
	Metrics            []string `alloy:"metrics,attr" yaml:"metrics"`
	Aggregations       []string `alloy:"metric_aggregations,attr,optional" yaml:"metric_aggregations"` // empty: the default aggregation of each metric
	Timespan           string   `alloy:"timespan,attr,optional" yaml:"timespan"`                       // durations in ISO 8601
	Interval           string   `alloy:"interval,attr,optional" yaml:"interval"`
	Dimensions         []string `alloy:"included_dimensions,attr,optional" yaml:"included_dimensions"`
	Tags               []string `alloy:"included_resource_tags,attr,optional" yaml:"included_resource_tags"`
	Namespace          string   `alloy:"metric_namespace,attr,optional" yaml:"metric_namespace"`
	Name               string   `alloy:"metric_name_template,attr,optional" yaml:"metric_name_template"`
	Help               string   `alloy:"metric_help_template,attr,optional" yaml:"metric_help_template"`
	ValidateDimensions bool     `alloy:"validate_dimensions,attr,optional" yaml:"validate_dimensions"`
	Cloud              string   `alloy:"azure_cloud_environment,attr,optional" yaml:"azure_cloud_environment"`
}

// SetToDefault sets the documented defaults.
func (a *azureArguments) SetToDefault() {
	*a = azureArguments{
		Timespan: "PT5M", Interval: "PT1M", Tags: []string{"owner"}, Cloud: "azurecloud",
		Name: "azure_{type}_{metric}_{aggregation}_{unit}",
		Help: "Azure metric {metric} for {type} with aggregation {aggregation} as {unit}",
	}
}

var azureClouds = map[string]cloud.Configuration{
	"azurecloud": cloud.AzurePublic, "azurepubliccloud": cloud.AzurePublic,
	"azurechinacloud": cloud.AzureChina, "azuregovernmentcloud": cloud.AzureGovernment, "azureusgovernmentcloud": cloud.AzureGovernment,
}

// Validate reports all arguments that Azure would reject.
func (a *azureArguments) Validate() error {
	var errs []error
	if len(a.Subscriptions) == 0 || a.Type == "" || len(a.Metrics) == 0 {
		errs = append(errs, errors.New("subscriptions, resource_type and metrics must not be empty"))
	}
	if len(a.Regions) > 0 && a.Filter != "" {
		errs = append(errs, errors.New("regions and resource_graph_query_filter are mutually exclusive: put the regions in the filter"))
	}

	for _, name := range a.Aggregations {
		if !slices.Contains([]string{"minimum", "maximum", "average", "total", "count"}, strings.ToLower(name)) {
			errs = append(errs, fmt.Errorf("metric_aggregations: use minimum, maximum, average, total or count, not %q", name))
		}
	}
	if _, ok := azureClouds[strings.ToLower(a.Cloud)]; !ok {
		errs = append(errs, fmt.Errorf("azure_cloud_environment is %q: use azurecloud, azurechinacloud or azuregovernmentcloud", a.Cloud))
	}

	timespan, err := parseISODuration(a.Timespan)
	interval, intervalErr := parseISODuration(a.Interval)
	if err != nil || intervalErr != nil {
		errs = append(errs, errors.New("timespan and interval must be durations such as PT5M, PT1H or P1D"))
	} else if timespan < interval {
		errs = append(errs, errors.New("timespan must not be shorter than interval"))
	}
	return errors.Join(errs...)
}

// parseISODuration parses an ISO 8601 duration of days, hours, minutes and seconds.
func parseISODuration(text string) (time.Duration, error) {
	rest, ok := strings.CutPrefix(text, "P")
	date, clock, hasClock := strings.Cut(rest, "T")
	hasEmptyClock := hasClock && clock == ""
	if !ok || rest == "" || hasEmptyClock {
		return 0, fmt.Errorf("%q is not a duration", text)
	}

	var d time.Duration
	if days, ok := strings.CutSuffix(date, "D"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		if err != nil {
			return 0, err
		}
		d = time.Duration(n) * 24 * time.Hour
	} else if date != "" {
		return 0, fmt.Errorf("%q is not a duration in days", text)
	}

	if !hasClock {
		return d, nil
	}
	clockDuration, err := time.ParseDuration(strings.ToLower(clock))
	return d + clockDuration, err
}

func openAzure(env component.Env, a azureArguments) (*exportercore.Source, error) {
	text, err := yaml.Marshal(a)
	if err != nil {
		return nil, err
	}

	cloudConfig := azureClouds[strings.ToLower(a.Cloud)]
	credential, err := azure.Login(cloudConfig)
	if err != nil {
		return nil, err
	}

	client, err := azure.New(azure.Settings{
		Cloud:              cloudConfig,
		Subscriptions:      a.Subscriptions,
		Regions:            a.Regions,
		Filter:             a.Filter,
		Type:               a.Type,
		Namespace:          a.Namespace,
		Metrics:            a.Metrics,
		Aggregations:       a.Aggregations,
		Dimensions:         a.Dimensions,
		ValidateDimensions: a.ValidateDimensions,
		Timespan:           a.Timespan,
		Interval:           a.Interval,
		Tags:               a.Tags,
		Name:               a.Name,
		Help:               a.Help,
	}, credential, azcore.ClientOptions{}, env.Log)
	if err != nil {
		return nil, err
	}
	return &exportercore.Source{Instance: fmt.Sprintf("%x", md5.Sum(text)), Metrics: newFetchHandler(client.Ask)}, nil
}
