package member

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/cluster/credentials"
)

// A keyring holds the keys of the secrets in use. It is safe for concurrent use.
type keyring struct {
	initial credentials.List
	signers atomic.Pointer[[]signer] // the first one signs requests
	gossip  *memberlist.Keyring      // empty without a secret
}

// openKeyring reads the secrets of cfg.
func openKeyring(cfg *Config) (*keyring, error) {
	if cfg.ReadSecrets == nil {
		return newKeyring(credentials.List{credentials.Secret(cfg.Secret)}), nil
	}

	list, err := cfg.ReadSecrets()
	if err != nil {
		return nil, err
	}
	return newKeyring(list), nil
}

func newKeyring(list credentials.List) *keyring {
	k := &keyring{initial: list, gossip: &memberlist.Keyring{}}
	k.install(list)
	return k
}

func newSigner(s credentials.Secret) signer { return signer{deriveKey([]byte(s), routesKey)} }

// install replaces the keys.
func (k *keyring) install(list credentials.List) {
	var signers []signer
	var keys [][]byte
	for _, s := range list {
		signers = append(signers, newSigner(s))
		if s != credentials.None {
			keys = append(keys, deriveKey([]byte(s), gossipKey))
		}
	}
	k.signers.Store(&signers)

	// These calls fail only for keys of another size, unknown keys and the removal of the primary one.
	// RemoveKey shifts a slice that readers may hold, unless it removes the last key. UseKey therefore moves all
	// remaining keys to the front.
	for _, key := range slices.Backward(keys) {
		_ = k.gossip.AddKey(key)
		_ = k.gossip.UseKey(key)
	}
	for _, key := range slices.Backward(slices.Clone(k.gossip.GetKeys())) {
		if !slices.ContainsFunc(keys, func(kept []byte) bool { return bytes.Equal(kept, key) }) {
			_ = k.gossip.RemoveKey(key)
		}
	}
}

// configureGossip sets the encryption of memberlist. Its two switches cannot change while it runs.
func (k *keyring) configureGossip(c *memberlist.Config) {
	c.Keyring = k.gossip
	c.GossipVerifyIncoming = !k.initial.IsOpen()
	c.GossipVerifyOutgoing = k.initial[0] != credentials.None
}

func (k *keyring) primary() signer { return (*k.signers.Load())[0] }

func (k *keyring) accepts(s signer) bool {
	return slices.ContainsFunc(*k.signers.Load(), func(other signer) bool { return hmac.Equal(other.key, s.key) })
}

// A signature is the key and the nonce of a request. The response must use the same ones.
type signature struct {
	signer
	nonce string
}

// verifyRequest checks a request against each key. The error is that for the first.
func (k *keyring) verifyRequest(r *http.Request, cluster string, body []byte) (_ signature, first error) {
	for _, s := range *k.signers.Load() {
		nonce, err := s.verifyRequest(r, cluster, body)
		if err == nil {
			return signature{s, nonce}, nil
		}
		first = cmp.Or(first, err)
	}
	return signature{}, first
}
