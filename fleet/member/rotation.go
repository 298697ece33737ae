package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/fleet/secrets"
)

// secretInterval is how often a node reads its secrets, and asks its peers about a new one.
const secretInterval = 2 * time.Second

// A rotator applies the changes of Config.ReadSecrets to the keys of a client.
type rotator struct {
	client    *peerClient
	rotation  secrets.Rotation
	installed secrets.List
}

func newRotator(c *peerClient) *rotator {
	return &rotator{client: c, rotation: secrets.NewRotation(c.keys.initial), installed: c.keys.initial}
}

// run follows the file until ctx is done, and passes its problems to [Node.Health].
func (r *rotator) run(ctx context.Context) {
	log := r.client.cfg.Log
	notice := rate.Sometimes{Interval: time.Hour}
	warning := rate.Sometimes{Interval: time.Minute}

	for backoff.Sleep(ctx, secretInterval) {
		err := r.readFile()
		if errors.Is(err, secrets.ErrNeedsRestart) { // a step of adding a secret
			notice.Do(func() { log.Info("restart this node to apply the cluster's secrets", "reason", err) })
			err = nil
		}
		r.install() // before the requests below, because the peers are asking this node too

		err = errors.Join(err, r.trySwitch(ctx))
		r.client.state.recordSecretProblem(err)
		if err != nil {
			warning.Do(func() { log.Warn("cannot apply the cluster's secrets", "err", err) })
		}
	}
}

func (r *rotator) readFile() error {
	file, err := r.client.cfg.ReadSecrets()
	if err != nil {
		return fmt.Errorf("the previous secret stays in use: %w", err)
	}
	return r.rotation.SetFile(file, time.Now())
}

func (r *rotator) install() {
	list := r.rotation.InUse(time.Now())
	if slices.Equal(list, r.installed) {
		return
	}

	r.client.keys.install(list)
	r.client.cfg.Log.Info("the cluster's secrets have changed", "accepted", len(list), "new_signature", list[0] != r.installed[0])
	r.installed = list
}

// trySwitch begins to sign with a pending secret if the peers are ready. It returns an error if one is late.
func (r *rotator) trySwitch(ctx context.Context) error {
	next, isPending := r.rotation.Pending()
	if !isPending {
		return nil
	}

	peer, isRejected := r.findRejecting(ctx, newSigner(next))
	r.rotation.TrySwitch(!isRejected, time.Now())
	r.install()

	deadline, isLate := r.rotation.Deadline(time.Now())
	if !isRejected || !isLate {
		return nil
	}
	return fmt.Errorf("node %s does not accept the new secret: give all nodes the same --cluster.secret-file, "+
		"or the cluster splits at %s UTC", peer, deadline.UTC().Format(time.TimeOnly))
}

// findRejecting returns the name of a live peer that does not accept a request from s.
func (r *rotator) findRejecting(ctx context.Context, s signer) (name string, found bool) {
	for _, peer := range r.client.state.listLiving() {
		probe := roster.Message{Kind: roster.Ask, Suspect: peer.Name, SuspectInstance: peer.Instance}
		if _, err := r.client.roundTripAs(ctx, s, peer.Addr, probe); err != nil {
			return peer.Name, true
		}
	}
	return "", false
}
