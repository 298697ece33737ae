package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// secretInterval is how often a node reads its secrets, and asks its peers about a new one. Each step of a
// rotation may take that long.
const secretInterval = 2 * time.Second

// A rotator applies the changes of Config.ReadSecrets to the keys of a client.
type rotator struct {
	client    *peerClient
	rotation  credentials.Rotation
	installed credentials.List
	lagging   *roster.Entry // a peer that did not accept the latest secret, or nil
}

func newRotator(c *peerClient) *rotator {
	return &rotator{client: c, rotation: credentials.NewRotation(c.keys.initial), installed: c.keys.initial}
}

// run follows the file until ctx is done, and passes its problems to [Node.Health].
func (r *rotator) run(ctx context.Context) {
	log := r.client.cfg.Log
	notice := rate.Sometimes{Interval: time.Hour}
	warning := rate.Sometimes{Interval: time.Minute}

	for backoff.Sleep(ctx, secretInterval) {
		err := r.readFile()
		if errors.Is(err, credentials.ErrNeedsRestart) { // a step of adding a secret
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

// trySwitch begins to send with a pending secret if the peers are ready. It returns an error if one is late.
func (r *rotator) trySwitch(ctx context.Context) error {
	next, isPending := r.rotation.Pending()
	if !isPending {
		return r.checkSplit(ctx)
	}

	r.lagging = r.findRejecting(ctx, next)
	r.rotation.TrySwitch(r.lagging == nil, time.Now())
	r.install()

	deadline, isLate := r.rotation.Deadline(time.Now())
	if r.lagging == nil || !isLate {
		return nil
	}
	return fmt.Errorf("node %s does not accept the new secret: give all nodes the same --cluster.secret-file, "+
		"or the cluster splits at %s UTC", r.lagging.Name, deadline.UTC().Format(time.TimeOnly))
}

// checkSplit returns an error while the peer that missed the switch is still running with another secret.
func (r *rotator) checkSplit(ctx context.Context) error {
	if r.lagging == nil {
		return nil
	}

	err := r.probe(ctx, r.client.keys.primary(), *r.lagging)
	if _, isRejected := errors.AsType[rejectionError](err); !isRejected {
		r.lagging = nil
		return nil
	}
	return fmt.Errorf("node %s runs with another secret, so the cluster is split: "+
		"give all nodes the same --cluster.secret-file, or stop that node", r.lagging.Name)
}

// findRejecting returns a live peer that does not accept a request with s, or nil.
func (r *rotator) findRejecting(ctx context.Context, s credentials.Secret) *roster.Entry {
	for _, peer := range r.client.state.listLiving() {
		if r.probe(ctx, s, peer) != nil {
			return &peer
		}
	}
	return nil
}

func (r *rotator) probe(ctx context.Context, s credentials.Secret, peer roster.Entry) error {
	request := roster.Message{Kind: roster.Ask, Suspect: peer.Name, SuspectInstance: peer.Instance}
	_, err := r.client.roundTripAs(ctx, peerCall{secret: s, addr: peer.Addr}, request)
	return err
}
