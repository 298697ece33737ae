package cloudguard

import (
	"context"
	"fmt"
	"reflect"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ssocreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// GuardCredentials makes a cache of AWS credentials return an error for an incomplete response of
// STS or SSO. The providers for these services dereference its fields without a check, and the
// cache calls them in a goroutine of its own. GuardCredentials must precede any use of the cache.
func GuardCredentials(cache aws.CredentialsProvider) {
	if _, ok := cache.(*aws.CredentialsCache); !ok {
		return
	}
	field := getField(reflect.ValueOf(cache).Elem(), "provider").Addr().Interface().(*aws.CredentialsProvider)
	switch provider := (*field).(type) {
	case *stscreds.AssumeRoleProvider:
		options := getField(reflect.ValueOf(provider).Elem(), "options").Interface().(stscreds.AssumeRoleOptions)
		if client, ok := options.Client.(*sts.Client); ok {
			GuardCredentials(client.Options().Credentials)
		}
		*field = guardedProvider{provider}
	case *stscreds.WebIdentityRoleProvider, *ssocreds.Provider:
		*field = guardedProvider{provider.(sourcedProvider)}
	}
}

type sourcedProvider interface {
	aws.CredentialsProvider
	aws.CredentialProviderSource
}

// A guardedProvider returns a panic as an error.
type guardedProvider struct{ sourcedProvider }

func (p guardedProvider) Retrieve(ctx context.Context) (result aws.Credentials, err error) {
	if failure := supervise.Catch(func() error { result, err = p.sourcedProvider.Retrieve(ctx); return nil }); failure != nil {
		return result, fmt.Errorf("the response has no complete credentials: %s", failure.(*supervise.Panic).Value)
	}
	return result, err
}

// LoadAWSConfig is config.LoadDefaultConfig with guarded credentials.
func LoadAWSConfig(ctx context.Context, options ...func(*config.LoadOptions) error) (aws.Config, error) {
	c, err := config.LoadDefaultConfig(ctx, options...)
	GuardCredentials(c.Credentials)
	return c, err
}

// NewRoleCredentials returns a guarded cache for the credentials of a role that c assumes.
// An empty externalID is not sent.
func NewRoleCredentials(c aws.Config, arn, externalID string) aws.CredentialsProvider {
	cache := aws.NewCredentialsCache(newRoleProvider(c, arn, externalID))
	GuardCredentials(cache)
	return cache
}

func newRoleProvider(c aws.Config, arn, externalID string) aws.CredentialsProvider {
	return stscreds.NewAssumeRoleProvider(sts.NewFromConfig(c), arn, func(o *stscreds.AssumeRoleOptions) {
		if externalID != "" {
			o.ExternalID = &externalID
		}
	})
}
