// Package region looks up in which of Amazon's regions this machine is.
//
// Prometheus' discovery in AWS asks for the region while its configuration is read, which may
// be on a machine that only checks it. So configurations are read with the region Unknown, and
// Late makes them find it when they run.
//
// It does not import the packages of that discovery, which are large: it knows their
// configurations by the field Region.
package region

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/internal/cloudguard"
)

// Unknown is the region of a configuration that does not say it.
const Unknown = "looked up when discovery runs"

// Find returns the region that the AWS SDK finds for a profile of the shared configuration
// file; empty: the default one. The metadata of the machine is asked last, for it may take
// until ctx is done to learn that there is none.
func Find(ctx context.Context, profile string) (string, error) {
	settings, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithSharedConfigProfile(profile))
	if err != nil || settings.Region != "" {
		return settings.Region, err
	}
	settings, err = awsconfig.LoadDefaultConfig(ctx, awsconfig.WithSharedConfigProfile(profile), awsconfig.WithEC2IMDSRegion())
	if err != nil {
		return "", fmt.Errorf("neither the environment nor the shared configuration file has one, and the metadata of this machine cannot be read: %w", err)
	}
	if settings.Region == "" {
		return "", errors.New("neither the environment, the shared configuration file nor the metadata of this machine has one")
	}
	return settings.Region, nil
}

// Late returns c, or if its region is Unknown a configuration that finds it when it runs.
func Late(c sd.Config) sd.Config {
	if getStringField(c, "Region") != Unknown {
		return c
	}
	return lazyConfig{c}
}

type lazyConfig struct{ sd.Config }

// NewDiscoverer returns a discoverer that first looks for the region.
func (l lazyConfig) NewDiscoverer(o sd.DiscovererOptions) (sd.Discoverer, error) {
	return &lazyDiscoverer{config: l.Config, options: o}, nil
}

type lazyDiscoverer struct {
	config  sd.Config
	options sd.DiscovererOptions
}

const (
	lookupTimeout = 10 * time.Second // with one look
	retryInterval = 30 * time.Second // after one that failed
)

// Run finds the region, then targets, until ctx is done.
func (s *lazyDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	for ctx.Err() == nil {
		region, err := s.findRegion(ctx)
		if err == nil {
			var d sd.Discoverer
			if d, err = withRegion(s.config, region).NewDiscoverer(s.options); err == nil {
				cloudguard.Install(d)
				d.Run(ctx, up)
				return
			}
		}
		// The message is the one of all discoverers, by which problems are known.
		s.options.Logger.Error("Unable to refresh target groups", "err", fmt.Errorf("find the AWS region: %w; set region, or AWS_REGION in the environment", err))
		select {
		case <-ctx.Done():
		case <-time.After(retryInterval):
		}
	}
}

func (s *lazyDiscoverer) findRegion(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return Find(ctx, getStringField(s.config, "Profile"))
}

// getStringField returns a field of a configuration; "" if it has none.
func getStringField(c sd.Config, field string) string {
	v := reflect.Indirect(reflect.ValueOf(c))
	if v.Kind() != reflect.Struct {
		return ""
	}
	if f := v.FieldByName(field); f.IsValid() && f.Kind() == reflect.String {
		return f.String()
	}
	return ""
}

// withRegion returns a copy of c for a region. The configuration for several services has those of
// the single ones in it.
func withRegion(c sd.Config, region string) sd.Config {
	return copyWithRegion(reflect.ValueOf(c), region).Interface().(sd.Config)
}

func copyWithRegion(from reflect.Value, region string) reflect.Value {
	to := reflect.New(from.Type().Elem())
	to.Elem().Set(from.Elem())
	for i := range to.Elem().NumField() {
		f := to.Elem().Field(i)
		switch {
		case to.Elem().Type().Field(i).Name == "Region":
			f.SetString(region)
		case to.Elem().Type().Field(i).Anonymous && f.Kind() == reflect.Pointer && !f.IsNil():
			f.Set(copyWithRegion(f, region))
		}
	}
	return to
}
