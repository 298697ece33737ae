package member

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/cluster/credentials"
)

// A keyring holds the secrets in use. It is safe for concurrent use.
type keyring struct {
	initial credentials.List
	hasTLS  bool                             // certificates authenticate the peers
	routes  atomic.Pointer[credentials.List] // the first one is for this node's requests
	gossip  *memberlist.Keyring              // empty without a secret
}

// openKeyring reads the secrets of cfg.
func openKeyring(cfg *Config) (*keyring, error) {
	list := credentials.List{credentials.Secret(cfg.Secret)}
	if cfg.ReadSecrets != nil {
		var err error
		if list, err = cfg.ReadSecrets(); err != nil {
			return nil, err
		}
	}
	return newKeyring(list, cfg.PeerCAs != nil || cfg.CurrentCAs != nil), nil
}

func newKeyring(list credentials.List, hasTLS bool) *keyring {
	k := &keyring{initial: list, hasTLS: hasTLS, gossip: &memberlist.Keyring{}}
	k.install(list)
	return k
}

// install replaces the secrets.
func (k *keyring) install(list credentials.List) {
	var secrets credentials.List
	var keys [][]byte
	for _, s := range list {
		if s != credentials.None {
			secrets = append(secrets, s)
			keys = append(keys, deriveKey(s, "", gossipPurpose))
		}
	}

	// Beside a secret, None opens only the gossip, unless the routes need a certificate anyway.
	if len(secrets) == 0 || k.hasTLS {
		secrets = list
	}
	k.routes.Store(&secrets)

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

// isGossipOpen reports whether the gossip admits clients that the routes reject.
func (k *keyring) isGossipOpen() bool { return k.initial.IsOpen() && !k.accepts(credentials.None) }

// listAccepted returns the secrets that the routes accept.
func (k *keyring) listAccepted() credentials.List { return *k.routes.Load() }

func (k *keyring) primary() credentials.Secret { return k.listAccepted()[0] }

func (k *keyring) accepts(s credentials.Secret) bool { return slices.Contains(k.listAccepted(), s) }
