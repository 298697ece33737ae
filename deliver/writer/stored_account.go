package writer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// accountFile has an account.Stored. It is in the directory of the first main queue, so that they move together.
const accountFile = "account.v1"

// keepAccount keeps the accountFile current until ctx is done.
func (e *Endpoint) keepAccount(ctx context.Context) {
	for ctx.Err() == nil {
		e.saveAccount()

		select {
		case <-e.accountChanged:
		case <-time.After(status.PointEvery): // a file of credentials may have changed
		case <-ctx.Done():
		}
	}
}

// saveAccount writes the accountFile if it has changed. Calls must not be concurrent.
func (e *Endpoint) saveAccount() {
	s := e.settings.Load()
	stored := account.Stored{
		Salt:    e.salt,
		Offer:   s.Account.BuildOffer(e.cfg.Cluster.getSelf(), e.salt),
		IsNamed: s.Place.Name != "",
		Former:  e.former,
	}
	if siblings := e.siblings.Load(); siblings != nil {
		stored.Siblings = *siblings
	}

	for _, qs := range e.sets {
		var shown account.Offer
		qs.route.describeSettings(&shown)
		if shown.Fault != account.NoFault {
			stored.Offer.Fault = shown.Fault
		}
		if !shown.WorkedAt.IsZero() {
			stored.Former = ""
		}
	}
	if s.HTTP != nil && !s.Place.HasUsableURL() {
		stored.Offer.Fault = account.UnknownHost
	}

	content, _ := json.Marshal(stored) // strings cannot fail
	if bytes.Equal(content, e.savedAccount) {
		return
	}

	// The queue reports a failing disk, and the next call retries.
	if err := atomicfile.Write(e.cfg.FS, path.Join(e.sets[0].main.dir, accountFile), content); err == nil {
		e.savedAccount = content
	}
}

// matchQueue compares a, the Account of an endpoint of node, with that of the main queue in dir.
func matchQueue(disk vfs.FS, dir string, a account.Account, node string) (account.Match, account.Stored) {
	var stored account.Stored
	content, err := atomicfile.Read(disk, path.Join(dir, accountFile))
	if errors.Is(err, fs.ErrNotExist) {
		return account.Unknown, stored
	}
	if err != nil || json.Unmarshal(content, &stored) != nil || stored.Offer == nil {
		return account.Foreign, stored
	}
	return stored.Compare(a, node), stored
}

// MatchAccount returns the Match of a for the queues in dir, which have one Account. cluster may be nil.
func MatchAccount(dir string, a account.Account, cluster *Cluster) account.Match {
	best := account.Foreign
	isKnown := false
	for key := range ListStored(dir) {
		// Only the queues that have sent requests know of a fault.
		if m, _ := matchQueue(vfs.OS(), path.Join(dir, escapeName(key)), a, cluster.getSelf()); m != account.Unknown {
			best = max(best, m)
			isKnown = true
		}
	}

	if !isKnown {
		return account.Unknown
	}
	return best
}
