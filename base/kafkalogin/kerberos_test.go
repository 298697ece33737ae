package kafkalogin

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var sessionKey = types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96, KeyValue: make([]byte, 32)}

// encodeIterations returns an ETYPE-INFO2 for AES-256.
func encodeIterations(n uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte("\x30\x0f\x30\x0d\xa0\x03\x02\x01\x12\xa2\x06\x04\x04"), n)
}

func encodeRejection(code int32, data []byte) []byte {
	e := messages.NewKRBError(types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "krbtgt/A"), "A", code, "")
	e.CName = types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "me")
	e.CRealm = "A"
	e.EData = data
	return must(e.Marshal())
}

func encodeDER(tag byte, content []byte) []byte {
	if len(content) < 128 {
		return append([]byte{tag, byte(len(content))}, content...)
	}
	length := bytes.TrimLeft(binary.BigEndian.AppendUint32(nil, uint32(len(content))), "\x00")
	return slices.Concat([]byte{tag, 0x80 | byte(len(length))}, length, content)
}

// issueTicket returns a reply and the plaintext of its encrypted part.
func issueTicket(request messages.KDCReqFields, service string) (messages.KDCRepFields, []byte) {
	body := request.ReqBody
	name := types.NewPrincipalName(nametype.KRB_NT_SRV_INST, service)
	now := time.Now().UTC()
	part := messages.EncKDCRepPart{Key: sessionKey, Nonce: body.Nonce, Flags: types.NewKrbFlags(),
		AuthTime: now, EndTime: now.Add(time.Hour), SRealm: body.Realm, SName: name}
	return messages.KDCRepFields{PVNO: 5, MsgType: request.MsgType + 1, CRealm: "A", CName: body.CName,
		Ticket: messages.Ticket{TktVNO: 5, Realm: body.Realm, SName: name}}, must(part.Marshal())
}

// A realmPair simulates the KDCs of the realm A, in which me has the password "hush", and of the
// realm B, to which the broker belongs.
type realmPair struct {
	passwords atomic.Int32 // the requests that have proved or failed to prove the password
}

// respondToLogin issues the ticket-granting ticket after pre-authentication.
func (r *realmPair) respondToLogin(request messages.ASReq) []byte {
	info := encodeIterations(1)
	if !request.PAData.Contains(patype.PA_ENC_TIMESTAMP) {
		entry := append([]byte{0xa1, 3, 2, 1, byte(patype.PA_ETYPE_INFO2)}, encodeDER(0xa2, encodeDER(4, info))...)
		return encodeRejection(errorcode.KDC_ERR_PREAUTH_REQUIRED, encodeDER(0x30, encodeDER(0x30, entry)))
	}

	r.passwords.Add(1)
	key := types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96}
	key.KeyValue = must(crypto.Aes256CtsHmacSha96{}.StringToKey("hush", "Ame", "00000001"))
	var timestamp types.EncryptedData
	_ = timestamp.Unmarshal(request.PAData[len(request.PAData)-1].PADataValue)
	if _, err := crypto.DecryptEncPart(timestamp, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP); err != nil {
		return encodeRejection(errorcode.KDC_ERR_PREAUTH_FAILED, nil)
	}

	reply, plaintext := issueTicket(request.KDCReqFields, "krbtgt/A")
	reply.PAData = []types.PAData{{PADataType: patype.PA_ETYPE_INFO2, PADataValue: info}}
	reply.EncPart = must(crypto.GetEncryptedData(plaintext, key, keyusage.AS_REP_ENCPART, 1))
	return must((&messages.ASRep{KDCRepFields: reply}).Marshal())
}

func (r *realmPair) respond(realm string, request []byte) []byte {
	var login messages.ASReq
	if login.Unmarshal(request) == nil {
		return r.respondToLogin(login)
	}

	var next messages.TGSReq
	_ = next.Unmarshal(request)
	service := next.ReqBody.SName.PrincipalNameString()
	if realm == "A" {
		service = "krbtgt/B" // a referral
	}

	reply, plaintext := issueTicket(next.KDCReqFields, service)
	reply.EncPart = must(crypto.GetEncryptedData(plaintext, sessionKey, keyusage.TGS_REP_ENCPART_SESSION_KEY, 0))
	return must((&messages.TGSRep{KDCRepFields: reply}).Marshal())
}

// startKDC returns the address of a KDC for TCP. A nil response is not sent.
func startKDC(t *testing.T, respond func(request []byte) []byte) string {
	frame := func(request, _ []byte) []byte {
		response := respond(request[4:])
		if response == nil {
			return nil
		}
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...)
	}
	return fuzztest.StartStreamServer(t, fuzztest.Script{Exchanges: make([]fuzztest.Exchange, 1), Frame: frame}).Address
}

// newLogin writes a krb5.conf with the KDCs of the realms A and B, which ends with extra.
func newLogin(t *testing.T, kdcA, kdcB, extra string) Kerberos {
	const format = "[realms]\nA = {\nkdc = %s\n}\nB = {\nkdc = %s\n}\n" +
		"[libdefaults]\ndefault_realm = A\ndns_lookup_kdc = false\nudp_preference_limit = 1\n%s\n"
	path := filepath.Join(t.TempDir(), "krb5.conf")
	if err := os.WriteFile(path, fmt.Appendf(nil, format, kdcA, kdcB, extra), 0o600); err != nil {
		t.Fatal(err)
	}
	return Kerberos{User: "me", Realm: "A", Password: "hush", ConfigPath: path, Service: "kafka"}
}

func (r *realmPair) start(t *testing.T, extra string) Kerberos {
	kdcA := startKDC(t, func(request []byte) []byte { return r.respond("A", request) })
	kdcB := startKDC(t, func(request []byte) []byte { return r.respond("B", request) })
	return newLogin(t, kdcA, kdcB, extra)
}

// broker is only a name in the ticket, and is not dialed.
const broker = "kafka.invalid:9092"

func TestGSSAPIReachesTheRealmOfTheBroker(t *testing.T) {
	offer := gssapi.WrapToken{Flags: 1, Payload: []byte{1, 0, 0, 0}}
	_ = offer.SetCheckSum(sessionKey, keyusage.GSSAPI_ACCEPTOR_SEAL)
	offer.EC = uint16(len(offer.CheckSum))

	for _, extra := range []string{"", "[domain_realm]\nkafka.invalid = B"} {
		session, _, err := new(realmPair).start(t, extra).Authenticate(t.Context(), broker)
		if err != nil {
			t.Fatalf("%q: %v", extra, err)
		}

		done, token, err := session.Challenge(must(offer.Marshal()))
		var response gssapi.WrapToken
		if err := errors.Join(err, response.Unmarshal(token, false)); err != nil || !done {
			t.Fatalf("%q: done %v, error %v", extra, done, err)
		}
		if _, err := response.Verify(sessionKey, keyusage.GSSAPI_INITIATOR_SEAL); err != nil {
			t.Errorf("%q: %v", extra, err)
		}
	}
}

func TestWrongKerberosPasswordIsSentOnce(t *testing.T) {
	var realms realmPair
	login := realms.start(t, "")
	login.Password = "wrong"

	_, _, err := login.Authenticate(t.Context(), broker)
	if err == nil || !strings.Contains(err.Error(), "PREAUTH_FAILED") || realms.passwords.Load() != 1 {
		t.Errorf("got error %v after %d attempts", err, realms.passwords.Load())
	}
}

func TestCancelInterruptsTheWaitForASilentKDC(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	silent := startKDC(t, func([]byte) []byte {
		cancel()
		return nil
	})

	if _, _, err := newLogin(t, silent, silent, "").Authenticate(ctx, broker); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
