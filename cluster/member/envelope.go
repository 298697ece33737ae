package member

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/divvy-collector/divvy/cluster/credentials"
)

// With a secret, the routes are below sealedBase, and all bodies are encrypted with AES-GCM:
//
//	Divvy-Seal: salt                  random for each request; repeated in an encrypted response
//	key        = HKDF-SHA256(secret, salt, exchangePurpose)
//	body       = nonce, ciphertext, tag
//	associated = cluster, path, part
//
// The key binds a response to its request. The path, with the sender's name, is readable. A recorded
// request can be replayed for as long as the secret is in use, but its response cannot be read. Outdated
// entries are ignored and queries have no effect, but a component receives a replayed message again.
const (
	plainBase  = "/api/v1/divvy/"
	sealedBase = plainBase + "sealed/"

	sealHeader    = "Divvy-Seal"
	clusterHeader = "Divvy-Cluster"

	gossipPurpose   = "divvy cluster gossip 1"
	exchangePurpose = "divvy cluster exchange 1"

	sealOverheadBytes = 28 // see cipher.NewGCMWithRandomNonce
)

var (
	errOtherSecret = errors.New("request has another secret than this cluster's: see --cluster.secret-file")
	errNoSecret    = errors.New("request is not encrypted, and this cluster has a secret: see --cluster.secret-file")
	errHasSecret   = errors.New("request is protected by a secret, and this node has none: see --cluster.secret-file")
)

// deriveKey returns the key for a purpose.
func deriveKey(secret credentials.Secret, salt, purpose string) []byte {
	key, err := hkdf.Key(sha256.New, []byte(secret), []byte(salt), purpose, 32)
	if err != nil {
		panic("BUG: derive key: " + err.Error())
	}
	return key
}

// A part names a body within an exchange, so that it cannot pass for another one.
type part string

const (
	requestPart part = "request"
	replyPart   part = "reply"
)

// responsePart returns the part of a response with this status.
func responsePart(status int) part {
	if status == http.StatusOK {
		return replyPart
	}
	return part("error " + strconv.Itoa(status))
}

// pulsePart returns the part of the nth pulse of a lifeline.
func pulsePart(n int) part { return part("pulse " + strconv.Itoa(n)) }

// An envelope protects one exchange: a request and its response.
type envelope interface {
	// seal returns the body for content. It may set a header, which is nil for a pulse.
	seal(h http.Header, p part, content []byte) []byte

	// open is the inverse of seal.
	open(h http.Header, p part, body []byte) ([]byte, error)
}

// plainEnvelope is the envelope of nodes without a secret.
type plainEnvelope struct{}

func (plainEnvelope) seal(_ http.Header, _ part, content []byte) []byte { return content }

func (plainEnvelope) open(_ http.Header, _ part, body []byte) ([]byte, error) { return body, nil }

// An exchangeID is the public identity of an exchange.
type exchangeID struct{ cluster, path, salt string }

// A sealedEnvelope encrypts and authenticates.
type sealedEnvelope struct {
	exchangeID
	aead cipher.AEAD
}

func newSealedEnvelope(secret credentials.Secret, id exchangeID) envelope {
	block, blockErr := aes.NewCipher(deriveKey(secret, id.salt, exchangePurpose))
	aead, aeadErr := cipher.NewGCMWithRandomNonce(block)
	if err := cmp.Or(blockErr, aeadErr); err != nil {
		panic("BUG: create cipher: " + err.Error())
	}
	return sealedEnvelope{id, aead}
}

func (e sealedEnvelope) associatedData(p part) []byte {
	return fmt.Appendf(nil, "%q %q %s", e.cluster, e.path, p)
}

func (e sealedEnvelope) seal(h http.Header, p part, content []byte) []byte {
	if h != nil {
		h.Set(sealHeader, e.salt)
	}
	return e.aead.Seal(nil, nil, content, e.associatedData(p))
}

func (e sealedEnvelope) open(_ http.Header, p part, body []byte) ([]byte, error) {
	return e.aead.Open(nil, nil, body, e.associatedData(p))
}
