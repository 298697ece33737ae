package kafka

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

func isPattern(topic string) bool { return strings.HasPrefix(topic, "^") }

// ValidateTopics reports an empty list, invalid names and invalid regular expressions.
func ValidateTopics(topics []string) error {
	if len(topics) == 0 {
		return errors.New("name at least one topic")
	}
	for _, topic := range topics {
		if _, err := regexp.Compile(topic); err != nil && isPattern(topic) {
			return fmt.Errorf("topic %q: %w", topic, err)
		} else if !isPattern(topic) && strings.ContainsAny(topic, " ,*") {
			return fmt.Errorf("topic %q is not a name; write a list, or begin a regular expression with ^", topic)
		}
	}
	return nil
}

// subscribeTo returns the options for a mix of names and patterns. The client supports only one kind.
func subscribeTo(topics []string) []kgo.Opt {
	if !slices.ContainsFunc(topics, isPattern) {
		return []kgo.Opt{kgo.ConsumeTopics(topics...)}
	}
	patterns := slices.Clone(topics)
	for i, topic := range topics {
		if !isPattern(topic) {
			patterns[i] = "^" + regexp.QuoteMeta(topic) + "$"
		}
	}
	return []kgo.Opt{kgo.ConsumeTopics(patterns...), kgo.ConsumeRegex()}
}

// FindBalancer returns the strategy by which a group assigns partitions.
func FindBalancer(name string) (kgo.GroupBalancer, error) {
	for _, b := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer(), kgo.CooperativeStickyBalancer()} {
		if b.ProtocolName() == name {
			return b, nil
		}
	}
	return nil, fmt.Errorf("%q is not known; use range, roundrobin, sticky or cooperative-sticky", name)
}

// NewPasswordLogin returns a SASL mechanism that needs a user and a password.
func NewPasswordLogin(mechanism, user, password string) (sasl.Mechanism, error) {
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

const tokenTimeout = 30 * time.Second

// NewTokenLogin returns the mechanism OAUTHBEARER, which calls fetchToken for each connection.
func NewTokenLogin(fetchToken func(context.Context) (string, error)) sasl.Mechanism {
	return oauth.Oauth(func(ctx context.Context) (auth oauth.Auth, err error) {
		ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
		defer cancel()
		err = supervise.Catch(func() (err error) { // the goroutine belongs to the client
			auth.Token, err = fetchToken(ctx)
			return err
		})
		return auth, err
	})
}

// NewAzureLogin returns a mechanism with the default credentials of Azure.
func NewAzureLogin(scopes []string) (sasl.Mechanism, error) {
	credential, err := azidentity.NewDefaultAzureCredential(nil)
	if err != nil {
		return nil, fmt.Errorf("find credentials for Azure: %w", err)
	}
	return NewTokenLogin(func(ctx context.Context) (string, error) {
		token, err := credential.GetToken(ctx, policy.TokenRequestOptions{Scopes: scopes})
		return token.Token, err
	}), nil
}

// CheckBrokers reports an address that is empty or a URL.
func CheckBrokers(addresses ...string) error {
	for i, address := range addresses {
		if address == "" || strings.ContainsAny(address, "/, ") {
			return fmt.Errorf(`address %d is not a host with a port, such as "kafka:9092"`, i+1)
		}
	}
	return nil
}
