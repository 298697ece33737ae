package exporter

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/cloudwatch"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Cloudwatch returns the component type prometheus.exporter.cloudwatch.
func Cloudwatch() component.Kind {
	k := exportercore.NewKind("cloudwatch", openCloudwatch)
	k.IsMissing = cloudwatch.ErrMissing != nil
	return k
}

// The fields must stay in Alloy's order, because the instance label is a hash of their text.
type cloudwatchArguments struct {
	STSRegion    string              `alloy:"sts_region,attr"`
	FIPSDisabled bool                `alloy:"fips_disabled,attr,optional"`
	Debug        bool                `alloy:"debug,attr,optional"`
	ExportedTags map[string][]string `alloy:"discovery_exported_tags,attr,optional"` // by service
	Discovery    []awsDiscovery      `alloy:"discovery,block,optional"`
	Static       []awsStatic         `alloy:"static,block,optional"`
	Custom       []awsCustom         `alloy:"custom_namespace,block,optional"`
	Decoupled    struct {
		Enabled  bool          `alloy:"enabled,attr,optional"`
		Interval time.Duration `alloy:"scrape_interval,attr,optional"`
	} `alloy:"decoupled_scraping,block,optional"`
	SnakeCase bool `alloy:"labels_snake_case,attr,optional"`
	SDK2      bool `alloy:"aws_sdk_version_v2,attr,optional"` // has no effect: version 2 is always used
}

// An awsDiscovery is a job that collects the metrics of all resources of a service.
type awsDiscovery struct {
	Scope          awsScope          `alloy:",squash"`
	CustomTags     map[string]string `alloy:"custom_tags,attr,optional"`
	SearchTags     map[string]string `alloy:"search_tags,attr,optional"`
	Type           string            `alloy:"type,attr"`
	Dimensions     []string          `alloy:"dimension_name_requirements,attr,optional"`
	RecentlyActive bool              `alloy:"recently_active_only,attr,optional"`
	Metrics        []awsMetric       `alloy:"metric,block"`
	Period         time.Duration     `alloy:"period,attr,optional"`
	Length         time.Duration     `alloy:"length,attr,optional"`
	Delay          time.Duration     `alloy:"delay,attr,optional"`
	Timestamp      *bool             `alloy:"add_cloudwatch_timestamp,attr,optional"`
	NilToZero      *bool             `alloy:"nil_to_zero,attr,optional"`
}

// An awsStatic is a job that collects the metrics of one resource.
type awsStatic struct {
	Name       string            `alloy:",label"`
	Scope      awsScope          `alloy:",squash"`
	CustomTags map[string]string `alloy:"custom_tags,attr,optional"`
	Namespace  string            `alloy:"namespace,attr"`
	Dimensions map[string]string `alloy:"dimensions,attr"`
	Metrics    []awsMetric       `alloy:"metric,block"`
	NilToZero  *bool             `alloy:"nil_to_zero,attr,optional"`

	// These three have no effect, as in Alloy: each metric has its own period and length.
	Period time.Duration `alloy:"period,attr,optional"`
	Length time.Duration `alloy:"length,attr,optional"`
	Delay  time.Duration `alloy:"delay,attr,optional"`
}

// An awsCustom is a job that collects the metrics of a custom namespace.
type awsCustom struct {
	Scope          awsScope          `alloy:",squash"`
	Name           string            `alloy:",label"`
	CustomTags     map[string]string `alloy:"custom_tags,attr,optional"`
	Dimensions     []string          `alloy:"dimension_name_requirements,attr,optional"`
	Namespace      string            `alloy:"namespace,attr"`
	RecentlyActive bool              `alloy:"recently_active_only,attr,optional"`
	Metrics        []awsMetric       `alloy:"metric,block"`
	Delay          time.Duration     `alloy:"delay,attr,optional"`
	Period         time.Duration     `alloy:"period,attr,optional"`
	Length         time.Duration     `alloy:"length,attr,optional"`
	Timestamp      *bool             `alloy:"add_cloudwatch_timestamp,attr,optional"`
	NilToZero      *bool             `alloy:"nil_to_zero,attr,optional"`
}

type awsScope struct {
	Regions []string  `alloy:"regions,attr"`
	Roles   []awsRole `alloy:"role,block,optional"` // empty: the credentials of the environment
}

type awsRole struct {
	ARN        string `alloy:"role_arn,attr" yaml:"roleArn"`
	ExternalID string `alloy:"external_id,attr,optional" yaml:"externalId"`
}

type awsMetric struct {
	Name       string        `alloy:"name,attr"`
	Statistics []string      `alloy:"statistics,attr"`
	Period     time.Duration `alloy:"period,attr,optional"`
	Length     time.Duration `alloy:"length,attr,optional"`
	NilToZero  *bool         `alloy:"nil_to_zero,attr,optional"`
	Timestamp  *bool         `alloy:"add_cloudwatch_timestamp,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *cloudwatchArguments) SetToDefault() {
	*a = cloudwatchArguments{FIPSDisabled: true, SDK2: true}
	a.Decoupled.Interval = 5 * time.Minute
}

// Validate reports invalid jobs, and a build without CloudWatch support.
func (a *cloudwatchArguments) Validate() error {
	if cloudwatch.ErrMissing != nil {
		return cloudwatch.ErrMissing
	}
	if a.Decoupled.Interval <= 0 {
		return errors.New("scrape_interval must be more than 0")
	}
	return cloudwatch.Check(a.buildSettings().Jobs)
}

// normalise returns the arguments with service aliases replaced by CloudWatch namespaces, and with
// static metrics inheriting nil_to_zero from their job. Alloy hashes the arguments in this form.
func (a cloudwatchArguments) normalise() cloudwatchArguments {
	a.Discovery = slices.Clone(a.Discovery)
	a.Static = slices.Clone(a.Static)
	for i := range a.Discovery {
		a.Discovery[i].Type = cloudwatch.Namespace(a.Discovery[i].Type)
	}

	for i := range a.Static {
		s := &a.Static[i]
		s.Namespace = cloudwatch.Namespace(s.Namespace)
		s.Metrics = slices.Clone(s.Metrics)
		for j := range s.Metrics {
			if s.Metrics[j].NilToZero == nil {
				s.Metrics[j].NilToZero = defaultToTrue(s.NilToZero)
			}
		}
	}

	if len(a.ExportedTags) > 0 {
		tags := map[string][]string{}
		for service, names := range a.ExportedTags {
			tags[cloudwatch.Namespace(service)] = names
		}
		a.ExportedTags = tags
	}
	return a
}

func defaultToTrue(b *bool) *bool {
	if b == nil {
		return new(true)
	}
	return b
}

func openCloudwatch(env component.Env, a cloudwatchArguments) (*exportercore.Source, error) {
	text, err := syntax.Marshal(a.normalise())
	if err != nil {
		return nil, err
	}
	client, err := cloudwatch.Open(a.buildSettings(), env.Log)
	if err != nil {
		return nil, err
	}

	s := &exportercore.Source{Instance: fmt.Sprintf("%x", md5.Sum(text))}
	fetchResult := client.Ask
	if a.Decoupled.Enabled {
		p := &poller{fetch: client.Ask}
		fetchResult = p.getLatest
		s.Run = func(ctx context.Context) { p.run(ctx, a.Decoupled.Interval, env.Log) }
	}

	s.Metrics = newFetchHandler(fetchResult)
	return s, nil
}
