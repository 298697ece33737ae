package member

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// This file serves only peers of 0.6.0, which sign their bodies and cannot encrypt them:
//
//	Divvy-Seal: salt "." HMAC-SHA256(key, "request", cluster, path, salt, body)
//	Divvy-Seal: HMAC-SHA256(key, "reply", cluster, path, salt, body)
//
// Clear text needs a proof that such a peer is running: its signed reply to a challenge, which is a message
// without content or sender. Later versions reject a challenge, and a recorded reply has another salt. The roster is
// no proof, because replayed messages can write to it.
const (
	signingPurpose = "divvy cluster routes 1"

	// proofLifetime is how long a proof admits requests in clear text. It saves most challenges during a
	// rollout, and bounds the time after it in which a recorded request is still served.
	proofLifetime = 10 * time.Second
)

var errClearText = errors.New("request is not encrypted, and this node cannot reach a peer of 0.6.0 that has sent it")

// A signedEnvelope authenticates requests and successful responses.
type signedEnvelope struct {
	exchangeID
	key []byte
}

func newSignedEnvelope(secret credentials.Secret, id exchangeID) envelope {
	return signedEnvelope{id, deriveKey(secret, "", signingPurpose)}
}

// sign returns the value of sealHeader, or "" for a part that has no signature.
func (e signedEnvelope) sign(p part, body []byte) string {
	if p != requestPart && p != replyPart {
		return ""
	}

	h := hmac.New(sha256.New, e.key)
	for _, field := range [][]byte{[]byte(p), []byte(e.cluster), []byte(e.path), []byte(e.salt), body} {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(field))))
		h.Write(field)
	}

	mac := base64.RawURLEncoding.EncodeToString(h.Sum(nil))
	if p == requestPart {
		return e.salt + "." + mac
	}
	return mac
}

func (e signedEnvelope) seal(h http.Header, p part, content []byte) []byte {
	if signature := e.sign(p, content); signature != "" {
		h.Set(sealHeader, signature)
	}
	return content
}

func (e signedEnvelope) open(h http.Header, p part, body []byte) ([]byte, error) {
	if !hmac.Equal([]byte(h.Get(sealHeader)), []byte(e.sign(p, body))) {
		return nil, errors.New("wrong signature")
	}
	return body, nil
}

// startSigned is like start for a peer that lacks the routes below sealedBase.
func (c *peerClient) startSigned(ctx context.Context, call peerCall) (*exchange, error) {
	name, err := c.challenge(ctx, call.secret, call.addr)
	if err != nil {
		return nil, err
	}

	// A stranger at a former address of the recipient could have passed the challenge on to a member.
	if call.recipient != "" && call.recipient != name {
		return nil, fmt.Errorf("node %q responds at the address of %q", name, call.recipient)
	}
	return c.startBelow(ctx, plainBase, newSignedEnvelope, call)
}

// challenge returns the name of the peer of 0.6.0 at addr, and records the proof.
func (c *peerClient) challenge(ctx context.Context, secret credentials.Secret, addr string) (name string, err error) {
	body := roster.EncodeMessage(roster.Message{Kind: roster.Ask})
	x, err := c.startBelow(ctx, plainBase, newSignedEnvelope, peerCall{secret: secret, addr: addr, route: messageRoute, body: body})
	if err != nil {
		return "", err
	}

	reply, err := x.readMessage()
	if err != nil {
		return "", err
	}
	c.provenAt.Store(new(time.Now()))
	return reply.Sender, nil
}

// admitClearText returns an error unless a peer of 0.6.0 is running, and the request is no challenge.
func (s *peerServer) admitClearText(r *http.Request, request peerRequest) error {
	var addr string
	switch r.URL.Path {
	case plainBase + messageRoute:
		msg, err := roster.DecodeMessage(request.body)
		if err != nil || msg.Sender == "" {
			return errClearText
		}
		addr = s.findSender(msg)
	case plainBase + lifelineRoute: // it names no sender
		addr = findUnencrypting(s.state.listLiving())
	default:
		_, from := parseQueryPath(r.URL.Path)
		addr = s.state.addrOf(from)
	}

	if at := s.client.provenAt.Load(); at != nil && time.Since(*at) < proofLifetime {
		return nil
	}
	if addr == "" {
		return errClearText
	}

	ctx, cancel := context.WithTimeout(r.Context(), messageTimeout)
	defer cancel()
	if _, err := s.client.challenge(ctx, request.secret, addr); err != nil {
		return fmt.Errorf("%w: %s: %w", errClearText, addr, withoutURL(err))
	}
	return nil
}

// findSender returns the address of the sender of msg, which may be joining, or "".
func (s *peerServer) findSender(msg roster.Message) string {
	for _, e := range msg.Entries {
		if e.Instance == msg.Instance {
			return e.Addr
		}
	}
	return s.state.addrOf(msg.Sender)
}

// findUnencrypting returns the address of a peer that cannot encrypt, or "".
func findUnencrypting(peers []roster.Entry) string {
	for _, e := range peers {
		if e.Features&roster.Encrypts == 0 {
			return e.Addr
		}
	}
	return ""
}

// verifyLifeline checks the signature with which a peer of 0.6.0 accepts a lifeline. Its pulses have none.
func (x *exchange) verifyLifeline() error {
	if _, isSigned := x.envelope.(signedEnvelope); !isSigned {
		return nil
	}
	_, err := x.envelope.open(x.response.Header, replyPart, nil)
	return err
}
