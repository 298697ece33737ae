// Package kafkalogin builds the SASL mechanisms with which divvy's clients of Kafka log in: the
// exporter, the consumers and the producers. It also finds a broker that responds.
package kafkalogin

import (
	"context"
	"fmt"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/divvy-collector/divvy/base/supervise"
)

// NewPassword returns a SASL mechanism that needs a user and a password.
func NewPassword(mechanism, user, password string) (sasl.Mechanism, error) {
	switch mechanism {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
	}
	return nil, fmt.Errorf("mechanism %q is not known; use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", mechanism)
}

// loginTimeout bounds the requests for a token or a ticket.
const loginTimeout = 30 * time.Second

// NewToken returns the mechanism OAUTHBEARER, which calls fetchToken for each connection.
func NewToken(fetchToken func(context.Context) (string, error)) sasl.Mechanism {
	return oauth.Oauth(func(ctx context.Context) (auth oauth.Auth, err error) {
		ctx, cancel := context.WithTimeout(ctx, loginTimeout)
		defer cancel()

		err = supervise.Catch(func() (err error) { // the goroutine belongs to the client
			auth.Token, err = fetchToken(ctx)
			return err
		})
		return auth, err
	})
}

// NewAzure returns a mechanism with the default credentials of Azure.
func NewAzure(scopes []string) (sasl.Mechanism, error) {
	credential, err := azidentity.NewDefaultAzureCredential(nil)
	if err != nil {
		return nil, fmt.Errorf("find credentials for Azure: %w", err)
	}

	return NewToken(func(ctx context.Context) (string, error) {
		token, err := credential.GetToken(ctx, policy.TokenRequestOptions{Scopes: scopes})
		return token.Token, err
	}), nil
}
