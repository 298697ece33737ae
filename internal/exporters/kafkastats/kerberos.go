package kafkastats

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	krbclient "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	maxReferrals = 6 // the limit of gokrb5

	// maxKerberosIterations bounds the CPU time of a key derivation, which cannot be canceled.
	// The defaults of the encryption types are 4,096 and 32,768.
	maxKerberosIterations = 250_000

	// minCiphertextBytes exceeds the confounder and checksum of every encryption type, which
	// gokrb5 cuts off without a check. The content of a valid reply is longer.
	minCiphertextBytes = 64
)

var errReferrals = fmt.Errorf("more than %d referrals to other realms", maxReferrals)

// A kerberosClient requests tickets (RFC 4120). It leaves encoding, cryptography and verification
// to gokrb5, but not the exchanges: there, gokrb5 reads from connections of its own, and starts
// goroutines that renew tickets.
type kerberosClient struct {
	sasl *SASL
	user *krbclient.Client // only holds the credentials and krb5.conf
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func loadKerberosClient(c *Config) (*kerberosClient, error) {
	s := c.SASL
	config, err := krbconfig.Load(s.KerberosConfig)
	if err != nil {
		return nil, err
	}
	if !s.UseKeytab {
		return &kerberosClient{s, krbclient.NewWithPassword(s.User, s.Realm, s.Password, config), c.Dial}, nil
	}
	keys, err := keytab.Load(s.Keytab)
	if err != nil {
		return nil, fmt.Errorf("load the keytab: %w", err)
	}
	return &kerberosClient{s, krbclient.NewWithKeytab(s.User, s.Realm, keys, config), c.Dial}, nil
}

// fetchServiceTicket returns the decrypted reply with the ticket for the broker on host.
func (k *kerberosClient) fetchServiceTicket(ctx context.Context, host string) (*messages.KDCRepFields, error) {
	tgt, err := k.fetchInitialTicket(ctx)
	if err != nil {
		return nil, fmt.Errorf("authenticate %s@%s: %w", k.sasl.User, k.sasl.Realm, err)
	}
	realm := k.sasl.Realm
	if other := k.user.Config.ResolveRealm(host); other != "" && other != realm {
		if tgt, err = k.fetchTicket(ctx, tgt, realm, types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "krbtgt/"+other)); err != nil {
			return nil, fmt.Errorf("request a ticket for the realm %s: %w", other, err)
		}
		realm = other
	}
	service := k.sasl.Service + "/" + host
	ticket, err := k.fetchTicket(ctx, tgt, realm, types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, service))
	if err != nil {
		return nil, fmt.Errorf("request a ticket for %s: %w", service, err)
	}
	return ticket, nil
}

// fetchInitialTicket requests a ticket-granting ticket. It pre-authenticates at most once, so that
// a wrong password counts as one failure.
func (k *kerberosClient) fetchInitialTicket(ctx context.Context) (*messages.KDCRepFields, error) {
	realm := k.sasl.Realm
	request, err := messages.NewASReqForTGT(realm, k.user.Config, k.user.Credentials.CName())
	if err != nil {
		return nil, err
	}
	if !k.sasl.NoFAST {
		request.PAData = types.PADataSequence{{PADataType: patype.PA_REQ_ENC_PA_REP}}
	}
	for range maxReferrals + 2 {
		var reply messages.ASRep
		var rejection messages.KRBError
		switch err := k.queryKDC(ctx, realm, &request, &reply); {
		case err == nil:
			if _, err = k.validateKeyParameters(reply.PAData); err == nil {
				err = validateReply(&reply.KDCRepFields)
			}
			if err == nil {
				_, err = reply.Verify(k.user.Config, k.user.Credentials, request)
			}
			return &reply.KDCRepFields, err
		case !errors.As(err, &rejection) || request.PAData.Contains(patype.PA_ENC_TIMESTAMP):
			return nil, err
		case rejection.ErrorCode == errorcode.KDC_ERR_WRONG_REALM:
			realm = rejection.CRealm
		case rejection.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED, rejection.ErrorCode == errorcode.KDC_ERR_PREAUTH_FAILED:
			timestamp, err := k.encryptTimestamp(&rejection)
			if err != nil {
				return nil, fmt.Errorf("pre-authenticate: %w", err)
			}
			request.PAData = append(request.PAData, types.PAData{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: timestamp})
		default:
			return nil, err
		}
	}
	return nil, errReferrals
}

// encryptTimestamp returns the pre-authentication that a KDC demands.
func (k *kerberosClient) encryptTimestamp(demand *messages.KRBError) ([]byte, error) {
	var parameters types.PADataSequence
	if err := parameters.Unmarshal(demand.EData); err != nil {
		return nil, err
	}
	id, err := k.validateKeyParameters(parameters)
	if err != nil {
		return nil, err
	}
	encryption, err := crypto.GetEtype(id)
	if err != nil {
		return nil, err
	}
	key, version, err := k.user.Key(encryption, 0, demand)
	if err != nil {
		return nil, err
	}
	now, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return nil, err
	}
	encrypted, err := crypto.GetEncryptedData(now, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP, version)
	if err != nil {
		return nil, err
	}
	return encrypted.Marshal()
}

// validateKeyParameters returns the encryption type that the KDC prefers, or 0. gokrb5 uses the
// first entry of each list, and checks neither its existence nor its iteration count.
func (k *kerberosClient) validateKeyParameters(parameters []types.PAData) (preferred int32, err error) {
	var legacy int32
	for _, p := range parameters {
		switch p.PADataType {
		case patype.PA_ETYPE_INFO:
			entries, err := p.GetETypeInfo()
			if err != nil || len(entries) == 0 {
				return 0, errors.New("ETYPE-INFO is empty or malformed")
			}
			legacy = entries[0].EType
		case patype.PA_ETYPE_INFO2:
			entries, err := p.GetETypeInfo2()
			if err != nil || len(entries) == 0 {
				return 0, errors.New("ETYPE-INFO2 is empty or malformed")
			}
			if count := entries[0].S2KParams; len(count) == 4 && !k.sasl.UseKeytab {
				if n := binary.BigEndian.Uint32(count); n == 0 || n > maxKerberosIterations { // 0 means 2^32
					return 0, fmt.Errorf("the KDC requests %d iterations; the range is 1 to %d", n, maxKerberosIterations)
				}
			}
			preferred = entries[0].EType
		}
	}
	return cmp.Or(preferred, legacy), nil
}

// validateReply checks the lengths on which gokrb5 relies.
func validateReply(reply *messages.KDCRepFields) error {
	if len(reply.EncPart.Cipher) < minCiphertextBytes || len(reply.Ticket.SName.NameString) == 0 {
		return errors.New("the reply has a truncated ciphertext or names no service")
	}
	return nil
}

// fetchTicket presents tgt to a KDC of realm, and follows the referrals to the realm of service.
func (k *kerberosClient) fetchTicket(ctx context.Context, tgt *messages.KDCRepFields, realm string, service types.PrincipalName) (*messages.KDCRepFields, error) {
	for range maxReferrals + 1 {
		key := tgt.DecryptedEncPart.Key
		request, err := messages.NewTGSReq(tgt.CName, realm, k.user.Config, tgt.Ticket, key, service, false)
		if err != nil {
			return nil, err
		}
		var reply messages.TGSRep
		if err := k.queryKDC(ctx, realm, &request, &reply); err != nil {
			return nil, err
		}
		if err := validateReply(&reply.KDCRepFields); err != nil {
			return nil, err
		}
		if err := reply.DecryptEncPart(key); err != nil {
			return nil, err
		}
		if _, err := reply.Verify(k.user.Config, request); err != nil {
			return nil, err
		}
		name := reply.Ticket.SName
		if name.NameString[0] != "krbtgt" || name.Equal(service) {
			return &reply.KDCRepFields, nil
		}
		tgt, realm = &reply.KDCRepFields, name.NameString[len(name.NameString)-1]
	}
	return nil, errReferrals
}
