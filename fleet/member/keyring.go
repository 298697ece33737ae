package member

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/fleet/secrets"
)

// secretInterval is how often a node reads its secrets, and asks its peers about a new one.
const secretInterval = 2 * time.Second

// A keyring holds the keys of the secrets in use. It is safe for concurrent use.
type keyring struct {
	initial secrets.List
	signers atomic.Pointer[[]signer] // the first one signs requests
	gossip  *memberlist.Keyring      // empty without a secret
}

// openKeyring reads the secrets of cfg.
func openKeyring(cfg *Config) (*keyring, error) {
	if cfg.ReadSecrets == nil {
		return newKeyring(secrets.List{secrets.Secret(cfg.Secret)}), nil
	}

	list, err := cfg.ReadSecrets()
	if err != nil {
		return nil, err
	}
	return newKeyring(list), nil
}

func newKeyring(list secrets.List) *keyring {
	k := &keyring{initial: list, gossip: &memberlist.Keyring{}}
	k.install(list)
	return k
}

func newSigner(s secrets.Secret) signer { return signer{deriveKey([]byte(s), routesKey)} }

// install replaces the keys.
func (k *keyring) install(list secrets.List) {
	var signers []signer
	var keys [][]byte
	for _, s := range list {
		signers = append(signers, newSigner(s))
		if s != secrets.None {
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
	c.GossipVerifyOutgoing = k.initial[0] != secrets.None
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

// followSecrets applies the changes of Config.ReadSecrets until ctx is done.
func (c *peerClient) followSecrets(ctx context.Context) {
	installed := c.keys.initial
	rotation := secrets.NewRotation(installed)
	install := func() {
		if list := rotation.InUse(time.Now()); !slices.Equal(list, installed) {
			c.keys.install(list)
			c.cfg.Log.Info("the cluster's secrets have changed", "accepted", len(list), "new_signature", list[0] != installed[0])
			installed = list
		}
	}

	warning := rate.Sometimes{Interval: time.Minute}
	for backoff.Sleep(ctx, secretInterval) {
		file, err := c.cfg.ReadSecrets()
		if err == nil {
			err = rotation.SetFile(file, time.Now())
		}
		if err != nil {
			warning.Do(func() { c.cfg.Log.Warn("cannot apply the cluster's secrets; keeping the previous ones", "err", err) })
		}
		install() // before the requests below, because the peers are asking this node too

		if next, isPending := rotation.Pending(); isPending {
			rotation.TrySwitch(c.isAcceptedByAll(ctx, newSigner(next)), time.Now())
			install()
		}
	}
}

// isAcceptedByAll reports whether all live peers accept a request from s.
func (c *peerClient) isAcceptedByAll(ctx context.Context, s signer) bool {
	for _, peer := range c.state.listLiving() {
		probe := roster.Message{Kind: roster.Ask, Suspect: peer.Name, SuspectInstance: peer.Instance}
		if _, err := c.roundTripAs(ctx, s, peer.Addr, probe); err != nil {
			return false
		}
	}
	return true
}
