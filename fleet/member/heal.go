package member

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/internal/base/backoff"
)

// healPartitions contacts one missing former peer every healInterval, so that partitions merge
// again without DNS.
func (j *joiner) healPartitions(ctx context.Context) {
	saved := j.file.loadPeers()
	for round := 0; backoff.Sleep(ctx, healInterval); round++ {
		living := j.state.listLiving()
		hasLost := addLostPeers(saved, j.state.listEntries(), time.Now())
		hasNew := addPeers(saved, living)
		if hasLost || hasNew {
			j.file.savePeers(saved)
		}

		if addr := pickMissing(saved, living, round); addr != "" {
			_ = j.client.syncEntries(ctx, addr)
		}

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
