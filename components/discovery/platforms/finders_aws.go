package platforms

import (
	"cmp"
	"maps"
	"reflect"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/aws"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery/awsregion"
)

// awsCommon holds the arguments shared by discovery in all AWS services.
type awsCommon struct {
	Endpoint        string            `alloy:"endpoint,attr,optional"`
	Region          string            `alloy:"region,attr,optional"`
	AccessKey       string            `alloy:"access_key,attr,optional"`
	SecretKey       alloytypes.Secret `alloy:"secret_key,attr,optional"`
	Profile         string            `alloy:"profile,attr,optional"`
	RoleARN         string            `alloy:"role_arn,attr,optional"`
	RefreshInterval time.Duration     `alloy:"refresh_interval,attr,optional"`
	Port            int               `alloy:"port,attr,optional"`
	HTTP            args.HTTPClient   `alloy:",squash"`
}

// defaultAWSCommon returns the documented defaults.
func defaultAWSCommon() (a awsCommon) {
	a.RefreshInterval = time.Minute
	a.Port = 80
	a.HTTP.SetToDefault()
	return a
}

// loadConfig loads the common arguments and the service-specific ones in more into c.
func (a awsCommon) loadConfig(more any, c discovery.Config) (discovery.Config, error) {
	settings := collectFields(reflect.ValueOf(a))
	maps.Copy(settings, collectFields(reflect.ValueOf(more)))

	// An empty region would trigger a lookup during unmarshalling.
	settings["region"] = cmp.Or(a.Region, awsregion.Unknown)
	return loadSettings(settings, c, &a.HTTP)
}

// EC2 finds instances of Amazon EC2.
type EC2 struct {
	Filters []filter  `alloy:"filter,block,optional" yaml:"filters"`
	Common  awsCommon `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (e *EC2) SetToDefault() { *e = EC2{Common: defaultAWSCommon()} }

// Validate checks the arguments.
func (e *EC2) Validate() error { return validateArguments(*e, &e.Common.HTTP) }

func (e EC2) buildConfig() (discovery.Config, error) {
	c, err := e.Common.loadConfig(e, new(aws.EC2SDConfig))
	if err != nil {
		return nil, err
	}
	return awsregion.Late(c), nil
}

// Lightsail finds instances of Amazon Lightsail.
type Lightsail struct {
	Common awsCommon `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (l *Lightsail) SetToDefault() { *l = Lightsail{Common: defaultAWSCommon()} }

// Validate checks the arguments.
func (l *Lightsail) Validate() error { return validateArguments(*l, &l.Common.HTTP) }

func (l Lightsail) buildConfig() (discovery.Config, error) {
	c, err := l.Common.loadConfig(l, new(aws.LightsailSDConfig))
	if err != nil {
		return nil, err
	}
	return awsregion.Late(c), nil
}

// AWS finds targets in the service of Amazon that its role names.
type AWS struct {
	Role        string    `alloy:"role,attr"` // ec2, ecs, elasticache, lightsail, msk or rds
	ExternalID  string    `alloy:"external_id,attr,optional"`
	Filters     []filter  `alloy:"filter,block,optional" yaml:"filters"` // ec2, rds
	Clusters    []string  `alloy:"clusters,attr,optional"`               // ecs, elasticache, msk, rds
	Concurrency int       `alloy:"request_concurrency,attr,optional"`    // not for ec2 and lightsail; 0: as many as AWS allows
	Common      awsCommon `alloy:",squash"`
}

// SetToDefault sets the documented defaults.
func (a *AWS) SetToDefault() { *a = AWS{Common: defaultAWSCommon()} }

// Validate checks the arguments.
func (a *AWS) Validate() error { return validateArguments(*a, &a.Common.HTTP) }

func (a AWS) buildConfig() (discovery.Config, error) {
	own := struct {
		Role       string   `alloy:"role,attr"`
		ExternalID string   `alloy:"external_id,attr"`
		Filters    []filter `alloy:"filters,attr"`
		Clusters   []string `alloy:"clusters,attr"`
	}{a.Role, a.ExternalID, a.Filters, a.Clusters}

	c := new(aws.SDConfig)
	if _, err := a.Common.loadConfig(own, c); err != nil {
		return nil, err
	}

	// Unmarshalling has copied all settings to the service's configuration, except these two.
	for _, service := range reflect.ValueOf(c).Elem().Fields() {
		if service.Kind() != reflect.Pointer || service.IsNil() {
			continue
		}

		service.Elem().FieldByName("HTTPClientConfig").Set(reflect.ValueOf(a.Common.HTTP.Prometheus()))
		if n := service.Elem().FieldByName("RequestConcurrency"); n.IsValid() && a.Concurrency > 0 {
			n.SetInt(int64(a.Concurrency))
		}
	}

	return awsregion.Late(c), nil
}
