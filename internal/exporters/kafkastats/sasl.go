package kafkastats

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/Shopify/sarama"
	"github.com/xdg-go/scram"
)

// SASL describes a login.
type SASL struct {
	Mechanism   string // plain, scram-sha256, scram-sha512 or gssapi, in any case; empty: plain
	User        string // also the principal in Kerberos
	Password    string // unused with UseKeytab
	NoHandshake bool   // plain omits Kafka's handshake

	Service        string // gssapi: the name of Kafka's service
	Realm          string // gssapi: the realm of User
	KerberosConfig string // gssapi: the path of krb5.conf
	UseKeytab      bool   // gssapi: Keytab replaces Password
	Keytab         string // gssapi: the path of the keytab
	NoFAST         bool   // gssapi: PA-FX-FAST is disabled
}

func (s *SASL) usesGSSAPI() bool { return s != nil && strings.ToLower(s.Mechanism) == "gssapi" }

func (s *SASL) configure(config *sarama.Config) error {
	c := &config.Net.SASL
	c.Enable, c.Handshake, c.User, c.Password = true, !s.NoHandshake, s.User, s.Password
	switch strings.ToLower(s.Mechanism) {
	case "", "plain":
		c.Mechanism = sarama.SASLTypePlaintext
	case "scram-sha256":
		c.Mechanism = sarama.SASLTypeSCRAMSHA256
		c.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: scram.SHA256} }
	case "scram-sha512":
		c.Mechanism = sarama.SASLTypeSCRAMSHA512
		c.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{hash: scram.SHA512} }
	case "gssapi":
		c.Mechanism = sarama.SASLTypeGSSAPI
		c.GSSAPI = sarama.GSSAPIConfig{
			AuthType: sarama.KRB5_USER_AUTH, Username: s.User, Password: s.Password, KeyTabPath: s.Keytab,
			ServiceName: s.Service, Realm: s.Realm, KerberosConfigPath: s.KerberosConfig, DisablePAFXFAST: s.NoFAST,
		}
		if s.UseKeytab {
			c.GSSAPI.AuthType = sarama.KRB5_KEYTAB_AUTH
		}
		err := config.Validate()
		c.Enable = false // the dialer logs in; sarama only reports missing settings
		return err
	default:
		return fmt.Errorf("unknown SASL mechanism %q: use plain, scram-sha256, scram-sha512 or gssapi", s.Mechanism)
	}
	return nil
}

// maxSCRAMIterations bounds the CPU time of a login, which cannot be canceled. Kafka allows 16,384.
const maxSCRAMIterations = 100_000

// A scramClient implements sarama.SCRAMClient.
type scramClient struct {
	*scram.ClientConversation
	hash scram.HashGeneratorFcn
}

// Begin starts a conversation.
func (c *scramClient) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err != nil {
		// The library's error quotes the password.
		return fmt.Errorf("the name or password of %q has a character that SCRAM prohibits", user)
	}
	c.ClientConversation = client.NewConversation()
	return nil
}

// Step returns the response to a challenge.
func (c *scramClient) Step(challenge string) (string, error) {
	for field := range strings.SplitSeq(challenge, ",") {
		if count, ok := strings.CutPrefix(field, "i="); ok {
			if n, _ := strconv.Atoi(count); n > maxSCRAMIterations {
				return "", fmt.Errorf("the broker requests %d iterations of SCRAM; the limit is %d", n, maxSCRAMIterations)
			}
		}
	}
	return c.ClientConversation.Step(challenge)
}
