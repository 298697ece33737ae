// Package awsregion looks up the AWS region of this machine.
//
// Prometheus' AWS discovery ignores the configured profile when it looks up the region. Configurations
// are therefore parsed with the region Unknown, and Late looks it up when they run.
//
// To avoid importing the large AWS discovery packages, this package accesses the Region field of
// their configurations by reflection.
package awsregion

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/discovery/sdguard"
)

// Unknown is the placeholder for a configuration that sets no region.
const Unknown = "looked up when discovery runs"

// Find returns the region that the AWS SDK finds for a profile of the shared configuration file; an
// empty profile means the default. The instance metadata is queried last, because outside AWS the
// query may block until ctx is done.
func Find(ctx context.Context, profile string) (string, error) {
	withProfile := awsconfig.WithSharedConfigProfile(profile)
	settings, err := awsconfig.LoadDefaultConfig(ctx, withProfile)
	if err != nil || settings.Region != "" {
		return settings.Region, err
	}

	settings, err = awsconfig.LoadDefaultConfig(ctx, withProfile, awsconfig.WithEC2IMDSRegion())
	if err != nil {
		return "", fmt.Errorf("neither the environment nor the shared configuration file has one, "+
			"and the metadata of this machine cannot be read: %w", err)
	}
	if settings.Region == "" {
		return "", errors.New("neither the environment, the shared configuration file nor the metadata of this machine has one")
	}
	return settings.Region, nil
}

// Late returns a configuration that looks up its region at run time if the region of c is Unknown.
// Otherwise it returns c.
func Late(c sd.Config) sd.Config {
	if getStringField(c, "Region") != Unknown {
		return c
	}
	return lazyConfig{c}
}

type lazyConfig struct{ sd.Config }

// NewDiscoverer returns a discoverer that first looks up the region.
func (l lazyConfig) NewDiscoverer(o sd.DiscovererOptions) (sd.Discoverer, error) {
	return &lazyDiscoverer{config: l.Config, options: o}, nil
}

type lazyDiscoverer struct {
	config  sd.Config
	options sd.DiscovererOptions
}

const (
	lookupTimeout = 10 * time.Second
	retryInterval = 30 * time.Second // after a failed lookup
)

// Run finds the region, then targets, until ctx is done.
func (l *lazyDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	for ctx.Err() == nil {
		d, err := l.openDiscoverer(ctx)
		if err == nil {
			sdguard.InstallForClouds(d)
			d.Run(ctx, up)
			return
		}

		// All discoverers log this message, and package discovery recognises a failed attempt by
		// it.
		err = fmt.Errorf("find the AWS region: %w; set region, or AWS_REGION in the environment", err)
		l.options.Logger.Error("Unable to refresh target groups", "err", err)

		select {
		case <-ctx.Done():
		case <-time.After(retryInterval):
		}
	}
}

// openDiscoverer looks up the region, and returns the discoverer for it.
func (l *lazyDiscoverer) openDiscoverer(ctx context.Context) (sd.Discoverer, error) {
	region, err := l.findRegion(ctx)
	if err != nil {
		return nil, err
	}
	return withRegion(l.config, region).NewDiscoverer(l.options)
}

func (l *lazyDiscoverer) findRegion(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return Find(ctx, getStringField(l.config, "Profile"))
}

// getStringField returns a field of a configuration, or "" if there is no such field.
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

// withRegion returns a copy of c with the region set, also in the per-service configurations that a
// multi-service configuration embeds.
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
