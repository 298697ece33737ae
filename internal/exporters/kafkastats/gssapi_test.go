package kafkastats

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// The steps of a login name the bytes that a test can replace.
const (
	stepDemand     = iota // the KDC of realm A demands pre-authentication
	stepTGT               // it issues the ticket-granting ticket
	stepReferral          // it refers to realm B
	stepTicket            // the KDC of realm B issues the ticket
	stepChallenge         // the broker sends its token
	stepParameters        // the ETYPE-INFO2 in stepDemand and stepTGT
	stepPlaintext         // the encrypted part of stepTicket
	stepSessionKey        // one byte of encryption type, and the key
	stepCount
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A login simulates two KDCs and a broker, without a network. The password of me@A is "hush".
type login struct {
	replaced map[int][]byte // by step; a response over TCP includes its length
	sent     [stepCount][]byte
	dialed   []string
	accepted bool // the broker has verified the last token
}

func (l *login) selectBytes(step int, valid []byte) []byte {
	if b, ok := l.replaced[step]; ok {
		valid = b
	}
	l.sent[step] = valid
	return valid
}

func (l *login) selectSessionKey() types.EncryptionKey {
	b := l.selectBytes(stepSessionKey, append([]byte{byte(etypeID.AES256_CTS_HMAC_SHA1_96)}, make([]byte, 32)...))
	if len(b) == 0 {
		return types.EncryptionKey{}
	}
	return types.EncryptionKey{KeyType: int32(b[0]), KeyValue: b[1:]}
}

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
func (l *login) issueTicket(request messages.KDCReqFields, service string) (messages.KDCRepFields, []byte) {
	body := request.ReqBody
	name := types.NewPrincipalName(nametype.KRB_NT_SRV_INST, service)
	now := time.Now().UTC()
	part := messages.EncKDCRepPart{Key: l.selectSessionKey(), Nonce: body.Nonce, Flags: types.NewKrbFlags(),
		AuthTime: now, EndTime: now.Add(time.Hour), SRealm: body.Realm, SName: name}
	return messages.KDCRepFields{PVNO: 5, MsgType: request.MsgType + 1, CRealm: "A", CName: body.CName,
		Ticket: messages.Ticket{TktVNO: 5, Realm: body.Realm, SName: name}}, must(part.Marshal())
}

func (l *login) respondAsKDC(address string, request []byte) (step int, response []byte) {
	var initial messages.ASReq
	if initial.Unmarshal(request) == nil {
		info := l.selectBytes(stepParameters, encodeIterations(1))
		if !initial.PAData.Contains(patype.PA_ENC_TIMESTAMP) {
			entry := append([]byte{0xa1, 3, 2, 1, byte(patype.PA_ETYPE_INFO2)}, encodeDER(0xa2, encodeDER(4, info))...)
			return stepDemand, encodeRejection(errorcode.KDC_ERR_PREAUTH_REQUIRED, encodeDER(0x30, encodeDER(0x30, entry)))
		}
		key := types.EncryptionKey{KeyType: etypeID.AES256_CTS_HMAC_SHA1_96}
		key.KeyValue = must(crypto.Aes256CtsHmacSha96{}.StringToKey("hush", "Ame", "00000001"))
		var timestamp types.EncryptedData
		_ = timestamp.Unmarshal(initial.PAData[len(initial.PAData)-1].PADataValue)
		if _, err := crypto.DecryptEncPart(timestamp, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP); err != nil {
			return stepTGT, encodeRejection(errorcode.KDC_ERR_PREAUTH_FAILED, nil)
		}
		reply, plaintext := l.issueTicket(initial.KDCReqFields, "krbtgt/A")
		reply.PAData = []types.PAData{{PADataType: patype.PA_ETYPE_INFO2, PADataValue: info}}
		reply.EncPart = must(crypto.GetEncryptedData(plaintext, key, keyusage.AS_REP_ENCPART, 1))
		return stepTGT, must((&messages.ASRep{KDCRepFields: reply}).Marshal())
	}
	var next messages.TGSReq
	_ = next.Unmarshal(request)
	step = stepReferral
	reply, plaintext := l.issueTicket(next.KDCReqFields, "krbtgt/B")
	if address == "b.invalid:88" {
		reply, plaintext = l.issueTicket(next.KDCReqFields, next.ReqBody.SName.PrincipalNameString())
		step, plaintext = stepTicket, l.selectBytes(stepPlaintext, plaintext)
	}
	reply.EncPart, _ = crypto.GetEncryptedData(plaintext, l.selectSessionKey(), keyusage.TGS_REP_ENCPART_SESSION_KEY, 0)
	return step, must((&messages.TGSRep{KDCRepFields: reply}).Marshal())
}

func (l *login) respondAsBroker(request []byte) []byte {
	key := l.selectSessionKey()
	var response gssapi.WrapToken
	if response.Unmarshal(request, false) == nil {
		l.accepted, _ = response.Verify(key, keyusage.GSSAPI_INITIATOR_SEAL)
		return nil
	}
	offer := gssapi.WrapToken{Flags: 1, Payload: []byte{1, 0, 0, 0}}
	_ = offer.SetCheckSum(key, keyusage.GSSAPI_ACCEPTOR_SEAL)
	offer.EC = uint16(len(offer.CheckSum))
	token, _ := offer.Marshal()
	return l.selectBytes(stepChallenge, encodeFrame(token))
}

// A fakeConn computes the response in Write.
type fakeConn struct {
	net.Conn
	respond  func(request []byte) []byte
	response bytes.Reader
}

func (c *fakeConn) Write(b []byte) (int, error) { c.response.Reset(c.respond(b)); return len(b), nil }
func (c *fakeConn) Read(b []byte) (int, error)  { return c.response.Read(b) }
func (c *fakeConn) Close() error                { return nil }
func (c *fakeConn) SetDeadline(time.Time) error { return nil }

func (l *login) dial(_ context.Context, network, address string) (net.Conn, error) {
	l.dialed = append(l.dialed, network+":"+address[:1])
	return &fakeConn{respond: func(request []byte) []byte {
		switch {
		case address == "kafka.invalid:9092":
			return l.respondAsBroker(request[4:])
		case network == "udp":
			return l.selectBytes(l.respondAsKDC(address, request))
		}
		step, response := l.respondAsKDC(address, request[4:])
		return l.selectBytes(step, encodeFrame(response))
	}}, nil
}

func (l *login) run(ctx context.Context, sasl *SASL) error {
	conn, err := (&dialer{ctx, &Config{SASL: sasl, Dial: l.dial}}).Dial("tcp", "kafka.invalid:9092")
	if err == nil {
		conn.Close()
	}
	return err
}

const overTCP = "udp_preference_limit = 1"

// writeKerberosConfig writes a krb5.conf whose section libdefaults ends with extra.
func writeKerberosConfig(t testing.TB, extra string) *SASL {
	path := filepath.Join(t.TempDir(), "krb5.conf")
	text := "[realms]\nA = {\nkdc = a.invalid:88\n}\nB = {\nkdc = b.invalid:88\n}\n[libdefaults]\ndns_lookup_kdc = false\n" + extra + "\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return &SASL{Mechanism: "GSSAPI", User: "me", Password: "hush", Service: "kafka", Realm: "A", KerberosConfig: path}
}

func TestGSSAPIReachesTheRealmOfTheBroker(t *testing.T) {
	f := func(config, want string) {
		t.Helper()
		var l login
		err := l.run(t.Context(), writeKerberosConfig(t, config))
		if got := strings.Join(l.dialed, " "); err != nil || !l.accepted || got != want {
			t.Errorf("got %q, accepted %v, error %v; want %q", got, l.accepted, err, want)
		}
	}
	f("", "tcp:k udp:a udp:a udp:a udp:b")
	f(overTCP, "tcp:k tcp:a tcp:a tcp:a tcp:b")
	f("udp_preference_limit = 2", "tcp:k tcp:a tcp:a tcp:a tcp:b")
	f("[domain_realm]\nkafka.invalid = B", "tcp:k udp:a udp:a udp:a udp:b")
}

func TestWrongKerberosPasswordIsSentOnce(t *testing.T) {
	var l login
	sasl := writeKerberosConfig(t, "")
	sasl.Password = "wrong"
	if err := l.run(t.Context(), sasl); err == nil || !strings.Contains(err.Error(), "PREAUTH_FAILED") || len(l.dialed) != 3 {
		t.Errorf("got error %v after %v", err, l.dialed)
	}
}

func TestSilentKDCTimesOutOverBothProtocols(t *testing.T) {
	sasl := writeKerberosConfig(t, "")
	synctest.Test(t, func(t *testing.T) {
		dial := func(context.Context, string, string) (net.Conn, error) { c, _ := net.Pipe(); return c, nil }
		start := time.Now()
		_, err := (&dialer{t.Context(), &Config{SASL: sasl, Dial: dial}}).Dial("tcp", "kafka.invalid:9092")
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != 2*kdcTimeout {
			t.Errorf("got error %v after %v", err, time.Since(start))
		}
	})
}

func TestSaramaValidatesGSSAPIButDoesNotLogIn(t *testing.T) {
	c := Config{Version: "2.0.0", SASL: writeKerberosConfig(t, "")}
	if s, err := c.newSaramaConfig(t.Context()); err != nil || s.Net.SASL.Enable {
		t.Errorf("SASL is enabled in sarama, or the error is %v", err)
	}
	c.SASL.Service = ""
	if _, err := c.newSaramaConfig(t.Context()); err == nil {
		t.Error("an empty service name is accepted")
	}
}

type loginSeed struct {
	step  int
	bytes []byte
	want  string // a part of the error
}

// buildLoginSeeds returns invalid responses over TCP, by name.
func buildLoginSeeds() map[string]loginSeed {
	reply := func(messageType, cipherBytes int, info []byte, service ...string) []byte {
		r := messages.KDCRepFields{PVNO: 5, MsgType: messageType, CRealm: "A", CName: types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "me"),
			PAData:  []types.PAData{{PADataType: patype.PA_ETYPE_INFO2, PADataValue: info}},
			Ticket:  messages.Ticket{SName: types.PrincipalName{NameString: service}},
			EncPart: types.EncryptedData{EType: etypeID.AES256_CTS_HMAC_SHA1_96, Cipher: make([]byte, cipherBytes)}}
		if messageType == msgtype.KRB_AS_REP {
			return encodeFrame(must((&messages.ASRep{KDCRepFields: r}).Marshal()))
		}
		return encodeFrame(must((&messages.TGSRep{KDCRepFields: r}).Marshal()))
	}
	const emptyLegacyList = "\x30\x0d\x30\x0b\xa1\x03\x02\x01\x0b\xa2\x04\x04\x02\x30\x00"
	one := encodeIterations(1)
	return map[string]loginSeed{
		"length of 4 GiB":         {stepDemand, []byte("\xff\xff\xff\xff"), "has 4294967295 bytes"},
		"endless referrals":       {stepDemand, encodeFrame(encodeRejection(errorcode.KDC_ERR_WRONG_REALM, nil)), "more than 6 referrals"},
		"empty ETYPE-INFO":        {stepDemand, encodeFrame(encodeRejection(errorcode.KDC_ERR_PREAUTH_REQUIRED, []byte(emptyLegacyList))), "ETYPE-INFO is empty"},
		"empty ETYPE-INFO2":       {stepParameters, []byte("\x30\x00"), "ETYPE-INFO2 is empty"},
		"iterations in a demand":  {stepParameters, encodeIterations(maxKerberosIterations + 1), "250001 iterations"},
		"zero iterations":         {stepParameters, encodeIterations(0), "requests 0 iterations"},
		"iterations in a reply":   {stepTGT, reply(msgtype.KRB_AS_REP, 99, encodeIterations(1<<31), "s"), "2147483648 iterations"},
		"short AS-REP ciphertext": {stepTGT, reply(msgtype.KRB_AS_REP, 3, one, "s"), "truncated ciphertext"},
		"short TGS-REP":           {stepTicket, reply(msgtype.KRB_TGS_REP, 3, one, "s"), "truncated ciphertext"},
		"ticket without a name":   {stepReferral, reply(msgtype.KRB_TGS_REP, 99, one), "names no service"},
		"token of 100 MiB":        {stepChallenge, []byte("\x06\x40\x00\x00"), "token of the broker"},
		"short token":             {stepChallenge, encodeFrame([]byte{5, 4}), "shorter than header"},
		"forged token":            {stepChallenge, encodeFrame(append([]byte("\x05\x04\x01\xff\x00\x0c"), make([]byte, 26)...)), "checksum mismatch"},
	}
}

func TestGSSAPIRejectsInvalidResponses(t *testing.T) {
	sasl := writeKerberosConfig(t, overTCP)
	for name, seed := range buildLoginSeeds() {
		l := login{replaced: map[int][]byte{seed.step: seed.bytes}}
		if err := l.run(t.Context(), sasl); err == nil || !strings.Contains(err.Error(), seed.want) {
			t.Errorf("%s: got error %v, want %q", name, err, seed.want)
		}
	}
}

func FuzzGSSAPIResponse(f *testing.F) {
	configs := map[bool]*SASL{true: writeKerberosConfig(f, overTCP), false: writeKerberosConfig(f, "")}
	for _, tcp := range []bool{true, false} {
		var l login
		if err := l.run(f.Context(), configs[tcp]); err != nil {
			f.Fatal(err)
		}
		for step, valid := range l.sent {
			f.Add(tcp, uint8(step), valid)
		}
	}
	for _, seed := range buildLoginSeeds() {
		f.Add(true, uint8(seed.step), seed.bytes)
	}
	f.Fuzz(func(t *testing.T, tcp bool, step uint8, data []byte) {
		l := login{replaced: map[int][]byte{int(step % stepCount): data}}
		fuzztest.CheckAllocation(t, len(data), func() {
			if p := (*supervise.Panic)(nil); errors.As(l.run(t.Context(), configs[tcp]), &p) {
				t.Error(p)
			}
		})
	})
}
