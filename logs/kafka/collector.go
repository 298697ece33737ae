package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/aws/aws-msk-iam-sasl-signer-go/signer"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/kafka/configkafka"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"go.opentelemetry.io/collector/component"
	"golang.org/x/oauth2"

	"github.com/divvy-collector/divvy/base/kafkalogin"
)

// LoadClientOptions returns the brokers, TLS and the login of an OpenTelemetry component.
func LoadClientOptions(ctx context.Context, c configkafka.ClientConfig, host component.Host) ([]kgo.Opt, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID(c.ClientID),
		kgo.Rack(c.RackID),
		kgo.DialTimeout(c.DialTimeout),
		kgo.DisableClientMetrics(),
	}
	if c.TLS != nil {
		cfg, err := c.TLS.LoadTLSConfig(ctx)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(cfg))
	}

	login, err := newCollectorLogin(c.Authentication, host)
	if login != nil {
		options = append(options, kgo.SASL(login))
	}
	return options, cmp.Or(CheckBrokers(c.Brokers...), err)
}

// newCollectorLogin returns the configured SASL mechanism, or nil.
func newCollectorLogin(a configkafka.AuthenticationConfig, host component.Host) (sasl.Mechanism, error) {
	switch k := a.Kerberos; {
	case k != nil:
		return kafkalogin.Kerberos{
			User:       k.Username,
			Realm:      k.Realm,
			Password:   k.Password,
			UseKeytab:  k.KeyTabPath != "",
			KeytabPath: k.KeyTabPath,
			ConfigPath: cmp.Or(k.ConfigPath, "/etc/krb5.conf"),
			Service:    cmp.Or(k.ServiceName, "kafka"),
			NoFAST:     k.DisablePAFXFAST,
		}, nil
	case a.SASL == nil:
		return nil, nil
	case a.SASL.Mechanism == "AWS_MSK_IAM_OAUTHBEARER":
		return kafkalogin.NewToken(func(ctx context.Context) (string, error) {
			token, _, err := signer.GenerateAuthToken(ctx, a.SASL.AWSMSK.Region)
			return token, err
		}), nil
	case a.SASL.Mechanism == "OAUTHBEARER":
		return newOAuth2Login(host.GetExtensions()[a.SASL.OAuthBearerTokenSource])
	}
	return kafkalogin.NewPassword(a.SASL.Mechanism, a.SASL.Username, a.SASL.Password)
}

// newOAuth2Login returns a mechanism with the tokens of an extension of the Collector.
func newOAuth2Login(extension any) (sasl.Mechanism, error) {
	source, ok := extension.(interface {
		Token(context.Context) (*oauth2.Token, error)
	})
	if !ok {
		return nil, errors.New("oauthbearer_token_source must be the handler of an otelcol.auth.oauth2")
	}

	return kafkalogin.NewToken(func(ctx context.Context) (string, error) {
		token, err := source.Token(ctx)
		if err != nil {
			return "", err
		}
		return token.AccessToken, nil
	}), nil
}
