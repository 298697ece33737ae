package member

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// healPartitions contacts one missing former peer every healInterval, so that partitions merge
// again without DNS.
func (j *joiner) healPartitions(ctx context.Context) {
	saved := j.file.loadPeers()
	missing := missingPeers{}
	for round := 0; backoff.Sleep(ctx, healInterval); round++ {
		living := j.state.listLiving()
		hasLost := addLostPeers(saved, j.state.listEntries(), time.Now())
		hasNew := addPeers(saved, living)
		hasExpired := missing.expire(saved, living, time.Now())
		if hasLost || hasNew || hasExpired {
			j.file.savePeers(saved)
		}

		if addr := pickMissing(saved, living, round); addr != "" {
			_ = j.client.syncEntries(ctx, addr)
		}

		j.confirmMembers(ctx)

		// An exchange of entries repairs only the roster. memberlist has its own list of members.
		if addr := j.state.pickUngossiped(living, round); addr != "" {
			if _, err := j.joinGossip([]string{addr}); err != nil {
				j.cfg.Log.Debug("peer responds but does not gossip", "peer", addr, "err", err)
			}
		}
	}
}

// addPeers adds the addresses of live peers to saved. It reports whether any is new.
func addPeers(saved map[string]string, living []roster.Entry) (isNew bool) {
	for _, e := range living {
		if saved[e.Name] != e.Addr {
			saved[e.Name] = e.Addr
			isNew = true
		}
	}
	return isNew
}

// addLostPeers is like addPeers for peers that joined and were found dead between two rounds of
// healPartitions. Without them, a split right after a join would last until the next lookup of
// peers. The first entry is that of this node.
func addLostPeers(saved map[string]string, entries []roster.Entry, now time.Time) bool {
	const maxAge = 30 * time.Second // of a death; a round with failing requests takes less
	lost := slices.DeleteFunc(slices.Clone(entries), func(e roster.Entry) bool {
		hasJustDied := e.Down && now.Sub(e.DownAt) <= maxAge
		isUnknownPeer := e.Name != entries[0].Name && saved[e.Name] == ""
		return !hasJustDied || !isUnknownPeer
	})
	return addPeers(saved, lost)
}

// maxPeerAbsence is how long the address of a missing peer is tried. A longer partition needs the lookup of peers
// to heal.
const maxPeerAbsence = 24 * time.Hour

// missingPeers has the time since which this process has missed each saved peer.
type missingPeers map[string]time.Time

// expire removes the missing peers from saved that are too old, that exceed maxSavedPeers, or whose address a live
// peer has. One address is enough to heal a partition. It reports whether it has removed any.
func (m missingPeers) expire(saved map[string]string, living []roster.Entry, now time.Time) bool {
	for name := range saved {
		m[name] = cmp.Or(m[name], now)
	}

	isTaken := map[string]bool{}
	for _, e := range living {
		delete(m, e.Name)
		isTaken[e.Addr] = true
	}

	before := len(saved)
	newestFirst := slices.SortedFunc(maps.Keys(m), func(a, b string) int { return m[b].Compare(m[a]) })
	for i, name := range newestFirst {
		if i >= maxSavedPeers || isTaken[saved[name]] || now.Sub(m[name]) >= maxPeerAbsence {
			delete(saved, name)
			delete(m, name)
		}
	}
	return len(saved) < before
}

// pickMissing returns the address of a saved peer that is not alive, a different one each round, or
// "".
func pickMissing(saved map[string]string, living []roster.Entry, round int) string {
	isAlive := map[string]bool{}
	for _, e := range living {
		isAlive[e.Name] = true
	}

	var list []string
	for name, addr := range saved {
		if !isAlive[name] {
			list = append(list, addr)
		}
	}
	return pickRoundRobin(list, round)
}

// pickRoundRobin sorts list and returns the element for a round, or "".
func pickRoundRobin(list []string, round int) string {
	if len(list) == 0 {
		return ""
	}
	slices.Sort(list)
	return list[round%len(list)]
}
