package cloudguard

import (
	"context"
	"fmt"
	"net/http"
	"reflect"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/prometheus/sigv4"
)

// NewSigV4RoundTripper is sigv4.NewSigV4RoundTripper with guarded credentials. That function
// retrieves credentials before it returns, so it gets placeholders, which are then replaced.
func NewSigV4RoundTripper(c *sigv4.SigV4Config, next http.RoundTripper) (http.RoundTripper, error) {
	provider, err := loadSigV4Provider(c)
	if err != nil {
		return nil, err
	}
	placeholders := *c
	placeholders.AccessKey, placeholders.SecretKey, placeholders.RoleARN, placeholders.ExternalID = "unused", "unused", "", ""
	signer, err := sigv4.NewSigV4RoundTripper(&placeholders, next)
	if err != nil {
		return nil, err
	}
	cache := getField(reflect.ValueOf(signer).Elem(), "creds")
	getField(cache.Elem(), "provider").Set(reflect.ValueOf(provider))
	GuardCredentials(cache.Interface().(aws.CredentialsProvider))
	return signer, nil
}

func loadSigV4Provider(c *sigv4.SigV4Config) (aws.CredentialsProvider, error) {
	settings, err := LoadAWSConfig(context.Background(), func(o *config.LoadOptions) error {
		o.Region, o.SharedConfigProfile, o.UseFIPSEndpoint = c.Region, c.Profile, aws.FIPSEndpointStateDisabled
		if c.UseFIPSSTSEndpoint {
			o.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
		}
		if c.AccessKey != "" && c.SecretKey != "" {
			o.Credentials = credentials.NewStaticCredentialsProvider(c.AccessKey, string(c.SecretKey), "")
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read AWS settings: %w", err)
	}
	if _, err := settings.Credentials.Retrieve(context.Background()); err != nil {
		return nil, fmt.Errorf("could not get SigV4 credentials: %w", err)
	}
	if c.RoleARN == "" {
		return settings.Credentials, nil
	}
	return newRoleProvider(settings, c.RoleARN, c.ExternalID), nil
}
