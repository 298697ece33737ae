package otelcol

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/sigv4authextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/extension/extensionauth"

	"github.com/divvy-collector/divvy/internal/clients/cloudguard"
)

// sigV4Config is the upstream configuration without its Validate method, which requests credentials
// from AWS. Validation must not need a network.
type sigV4Config sigv4authextension.Config

// newSigV4Factory defers creating the upstream extension until an exporter starts. The exporter
// retries if there are no credentials yet.
func newSigV4Factory() library.Factory {
	return library.NewFactory(component.MustNewType("sigv4auth"), func() component.Config { return &sigV4Config{} },
		func(_ context.Context, set library.Settings, cfg component.Config) (library.Extension, error) {
			return signer{set: set, cfg: sigv4authextension.Config(*cfg.(*sigV4Config))}, nil
		}, component.StabilityLevelBeta)
}

type signer struct {
	component.StartFunc
	component.ShutdownFunc
	set library.Settings
	cfg sigv4authextension.Config
}

// RoundTripper returns a transport that signs requests.
func (s signer) RoundTripper(next http.RoundTripper) (http.RoundTripper, error) {
	if err := loadCredentials(&s.cfg); err != nil {
		return nil, err
	}
	e, err := sigv4authextension.NewFactory().Create(context.Background(), s.set, &s.cfg)
	if err != nil {
		return nil, err
	}
	return e.(extensionauth.HTTPClient).RoundTripper(next)
}

// loadCredentials stores guarded credentials in c. It replaces c.Validate, which retrieves
// unguarded ones unless it has a web identity.
func loadCredentials(c *sigv4authextension.Config) error {
	field := reflect.ValueOf(c).Elem().FieldByName("credsProvider")
	provider := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(**aws.CredentialsProvider)
	role := c.AssumeRole
	if role.WebIdentityTokenFile != "" {
		if err := c.Validate(); err != nil {
			return err
		}
		cloudguard.GuardCredentials(**provider)
		return nil
	}
	settings, err := cloudguard.LoadAWSConfig(context.Background(), awsconfig.WithRegion(cmp.Or(role.STSRegion, c.Region)))
	if err != nil {
		return fmt.Errorf("read AWS settings: %w", err)
	}
	if role.ARN != "" {
		settings.Credentials = cloudguard.NewRoleCredentials(settings, role.ARN, role.ExternalID)
	}
	if _, err := settings.Credentials.Retrieve(context.Background()); err != nil {
		return fmt.Errorf("retrieve AWS credentials: %w", err)
	}
	*provider = &settings.Credentials
	return nil
}
