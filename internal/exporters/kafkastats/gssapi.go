package kafkastats

import (
	"context"
	"fmt"
	"net"

	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// NewGSSAPI returns the login with Kerberos (RFC 4752) for a client of franz-go.
func NewGSSAPI(s SASL) sasl.Mechanism {
	return gssapiMechanism{&Config{SASL: &s, Dial: new(net.Dialer).DialContext}}
}

type gssapiMechanism struct{ config *Config }

func (gssapiMechanism) Name() string { return "GSSAPI" }

// Authenticate returns the first token for a broker. Its goroutine may belong to a library.
func (m gssapiMechanism) Authenticate(ctx context.Context, address string) (session sasl.Session, token []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	err = supervise.Catch(func() error {
		client, err := loadKerberosClient(m.config)
		if err != nil {
			return err
		}
		host, _, _ := net.SplitHostPort(address)
		ticket, err := client.fetchServiceTicket(ctx, host)
		if err != nil {
			return err
		}
		session = gssapiSession{ticket.DecryptedEncPart.Key}
		token, err = encodeInitialToken(ticket, m.config.SASL.Realm)
		return err
	})
	return session, token, err
}

type gssapiSession struct{ key types.EncryptionKey }

// Challenge returns the last token.
func (s gssapiSession) Challenge(challenge []byte) (done bool, token []byte, err error) {
	err = supervise.Catch(func() (err error) {
		token, err = respondToChallenge(challenge, s.key)
		return err
	})
	return true, token, err
}

// logInWithGSSAPI authenticates a new connection to the broker on host.
func (c *Config) logInWithGSSAPI(ctx context.Context, broker net.Conn, host string) error {
	session, token, err := gssapiMechanism{c}.Authenticate(ctx, net.JoinHostPort(host, "0"))
	if err != nil {
		return err
	}
	challenge, err := exchangeFrames(broker, token)
	if err == nil {
		_, token, err = session.Challenge(challenge)
	}
	if err != nil {
		return fmt.Errorf("read the token of the broker: %w", err)
	}
	_, err = broker.Write(encodeFrame(token))
	return err
}

// encodeInitialToken returns the token that presents a ticket of a user in realm (RFC 4121, 4.1).
//
//	| 0x60 | length | OID of Kerberos: 11 | token ID: 2 | AP-REQ |
//
// The checksum field of the authenticator holds the options, in little-endian order.
//
//	| length of the channel bindings: 4 | channel bindings: 16 | flags: 4 |
func encodeInitialToken(ticket *messages.KDCRepFields, realm string) ([]byte, error) {
	const header = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02" + "\x01\x00"
	authenticator, err := types.NewAuthenticator(realm, ticket.CName)
	if err != nil {
		return nil, err
	}
	options := [24]byte{0: 16, 20: gssapi.ContextFlagInteg | gssapi.ContextFlagConf}
	authenticator.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: options[:]}
	request, err := messages.NewAPReq(ticket.Ticket, ticket.DecryptedEncPart.Key, authenticator)
	if err != nil {
		return nil, err
	}
	body, err := request.Marshal()
	return asn1tools.AddASNAppTag(append([]byte(header), body...), 0), err
}

// respondToChallenge verifies the broker's offer of security layers, and returns a token that accepts it.
func respondToChallenge(challenge []byte, key types.EncryptionKey) ([]byte, error) {
	var offer gssapi.WrapToken
	if err := offer.Unmarshal(challenge, true); err != nil {
		return nil, err
	}
	if _, err := offer.Verify(key, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil {
		return nil, err
	}
	response, err := gssapi.NewInitiatorWrapToken(offer.Payload, key)
	if err != nil {
		return nil, err
	}
	return response.Marshal()
}
