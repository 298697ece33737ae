package member

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/internal/atomicfile"
	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/vfs"
)

const (
	maxBackoff      = 15 * time.Second       // between two attempts to find peers
	nameRetry       = time.Second            // between two attempts while the name is taken
	joinGracePeriod = 3 * time.Second        // at the start: how long configured peers may take to listen
	joinRetry       = 250 * time.Millisecond // between two attempts meanwhile
	maxSavedPeers   = 32                     // saved peers to try if the lookup fails
)

// A joinResult is the outcome of an attempt to join peers.
type joinResult uint8

const (
	joinSucceeded  joinResult = iota // a peer accepted this node
	joinStalled                      // this node was paused, and sends no request until it has withdrawn
	joinNoPeers                      // the lookup returned no other address
	joinNoResponse                   // no peer listens at its address
	joinFailed                       // the lookup failed, or no peer accepted this node
)

// keepJoining searches for peers until some are found, and again every Rejoin. While another
// process has this node's name, it tries every second.
//
// Nodes that are started together do not listen at the same instant. A node with configured peers
// therefore waits for joinGracePeriod before it starts a cluster of its own.
func (n *Node) keepJoining(ctx context.Context) {
	if n.cfg.Peers == nil {
		n.rejoinSavedPeers(ctx)
		return
	}
	begin, retry := time.Now(), backoff.Backoff{Min: time.Second, Max: maxBackoff}
	for {
		result := n.joinCluster(ctx, time.Since(begin) < joinGracePeriod)
		if n.Stage() == roster.Displaced {
			n.meters.countEvent(eventConflict) // the name was still taken
		}
		var delay time.Duration
		switch {
		case result == joinSucceeded:
			delay = n.cfg.Rejoin
		case result == joinStalled, result == joinNoResponse && time.Since(begin) < joinGracePeriod:
			delay = joinRetry
		default:
			delay = retry.Next()
		}
		if !n.awaitNextAttempt(ctx, delay, result) {
			return
		}
	}
}

// awaitNextAttempt waits until the next attempt to join is due. It returns false if ctx is done
// first.
func (n *Node) awaitNextAttempt(ctx context.Context, delay time.Duration, result joinResult) bool {
	for next := time.Now().Add(delay); ; {
		if !sleep(ctx, min(nameRetry, max(delay, joinRetry))) {
			return false
		}
		due := !time.Now().Before(next) && (result != joinSucceeded || n.cfg.Rejoin > 0)
		if due || n.Stage() == roster.Displaced {
			return true
		}
	}
}

// joinCluster contacts some of the peers from the lookup, or saved peers if that fails. While
// mayWait is set, failed requests do not make this node start alone.
func (n *Node) joinCluster(ctx context.Context, mayWait bool) joinResult {
	peers, spare, reason := n.lookUpPeers(ctx)
	result, reasons := joinAny(ctx, peers, n.joinPeer)
	if result != joinStalled && n.searchCluster(ctx, spare) == joinStalled {
		result = joinStalled
	}
	switch {
	case result == joinSucceeded, n.hasPeers() && ctx.Err() == nil && result != joinStalled: // the seed peers may have died
		n.recordResult(joinSucceeded, nil)
		return joinSucceeded
	case ctx.Err() != nil, result == joinStalled:
		return result // the failure is local
	case len(peers) == 0 && reason == nil:
		n.logAlone(joinNoPeers, "")
		n.recordResult(joinNoPeers, nil)
		return joinNoPeers
	case reason == nil && mayWait:
		return joinNoResponse // a peer that is stopping or paused rejects requests or drops the connection
	case reason != nil:
		result, reasons = joinFailed, append([]string{reason.Error()}, reasons...)
	}
	text := strings.Join(reasons, "; ")
	n.logAlone(result, text)
	n.recordResult(result, errors.New(text))
	return result
}

// joinAny calls join for all peers concurrently. It returns the combined result and the reason for
// each failure.
func joinAny(ctx context.Context, peers []string, join func(context.Context, string) error) (joinResult, []string) {
	errs := make([]error, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() { errs[i] = join(ctx, p) })
	}
	wg.Wait()
	result, reasons := joinNoResponse, []string(nil)
	for i, err := range errs {
		if err == nil {
			return joinSucceeded, nil
		}
		if errors.Is(err, errStalled) {
			return joinStalled, nil
		}
		var op *net.OpError
		if !errors.Is(err, context.DeadlineExceeded) && !(errors.As(err, &op) && op.Op == "dial") {
			result = joinFailed
		}
		reasons = append(reasons, peers[i]+": "+formatJoinError(err))
	}
	slices.Sort(reasons)
	return result, reasons
}

// joinPeer exchanges entries with a peer, which reveals a name conflict, and joins its gossip.
// Foreign nodes support only the latter.
func (n *Node) joinPeer(ctx context.Context, addr string) error {
	err := n.syncEntries(ctx, addr)
	var rejection rejectionError
	if errors.As(err, &rejection) {
		return err
	}
	joined, joinErr := n.list.Join([]string{addr})
	switch {
	case err == nil || joined > 0:
		return nil
	case errors.Is(err, errNoRoute):
		return fmt.Errorf("it is not a node of a cluster, or it is a node of Grafana Alloy that rejects this one: %w", joinErr)
	}
	return err
}

// logAlone logs that this node continues without peers, at info level while it may simply be the
// first node. It repeats the message only if the result changes or a failure persists.
func (n *Node) logAlone(result joinResult, reason string) {
	now := time.Now()
	n.mu.Lock()
	if n.aloneSince.IsZero() {
		n.aloneSince = now
	}
	long := cmp.Or(n.cfg.Rejoin, time.Minute)
	lasting := result != joinNoPeers && now.Sub(n.aloneSince) >= long
	isNew := n.aloneTold.IsZero() || result != n.aloneAs || lasting && now.Sub(n.aloneTold) >= long
	if isNew {
		n.aloneTold, n.aloneAs = now, result
	}
	n.mu.Unlock()
	switch {
	case !isNew:
	case result == joinNoPeers:
		n.log.Info("no other node is known yet; this node starts the cluster")
	case result == joinNoResponse && !lasting:
		n.log.Info("no peer responds yet; this node runs alone and tries again", "why", reason)
	default:
		n.log.Warn("no peer found; this node runs alone and tries again", "why", reason)
	}
}

// formatJoinError returns an error's text on one line, without the URL and with a hint at the
// likely cause.
func formatJoinError(err error) string {
	var urlErr *url.Error
	if errors.As(err, &urlErr) {
		err = urlErr.Err
	}
	text := strings.Join(strings.Fields(err.Error()), " ")
	switch {
	case strings.Contains(text, "http2: client connection lost"):
		return "it accepts connections but does not respond: " + text
	case strings.HasSuffix(text, "EOF"):
		return "it closes the connection without a response and may expect TLS: " + text
	case strings.Contains(text, "http2:"):
		return "it does not use HTTP/2: " + text
	}
	return text
}

// recordResult records that a search for peers has finished, and the reason if it failed.
func (n *Node) recordResult(result joinResult, reason error) {
	n.update(func(now time.Time) {
		n.hasSearched = true
		n.joinError = ""
		if reason != nil {
			n.joinError = reason.Error()
		}
		if result == joinSucceeded {
			n.aloneSince, n.aloneTold = time.Time{}, time.Time{}
		}
		n.tryReadyLocked(now)
	})
}

// lookUpPeers returns the addresses to try first and the remaining ones, without those
// of listJoinedAddrs.
func (n *Node) lookUpPeers(ctx context.Context) (peers, spare []string, err error) {
	peers, err = n.cfg.Peers(ctx)
	limit := n.cfg.MaxPeers
	if err != nil {
		peers, limit = slices.Sorted(maps.Values(n.loadPeers())), maxSavedPeers
	}
	joined := n.listJoinedAddrs()
	peers = slices.DeleteFunc(slices.Clone(peers), func(p string) bool { return joined[p] })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	if limit > 0 && len(peers) > limit {
		peers, spare = peers[:limit], peers[limit:]
	}
	return peers, spare, err
}

// listJoinedAddrs returns the addresses that need no join: this node's own and, while it serves,
// the addresses of the live peers in the gossip.
func (n *Node) listJoinedAddrs() map[string]bool {
	joined := map[string]bool{n.cfg.Advertise.String(): true}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.roster.Stage() == roster.Serving {
		for _, e := range n.roster.Living(time.Now().Round(0)) {
			if n.members[e.Name] == (gossipMember{e.Addr, e.Instance}) {
				joined[e.Addr] = true
			}
		}
	}
	return joined
}

// healPartitions contacts one missing former peer every healInterval, so that partitions merge
// again without DNS.
func (n *Node) healPartitions(ctx context.Context) {
	saved := n.loadPeers()
	for round := 0; sleep(ctx, healInterval); round++ {
		n.mu.Lock()
		living := n.roster.Living(time.Now().Round(0))
		n.mu.Unlock()
		if hasLost := addLostPeers(saved, n.Entries(), time.Now()); addPeers(saved, living) || hasLost {
			n.savePeers(saved)
		}
		if addr := pickMissing(saved, living, round); addr != "" {
			_ = n.syncEntries(ctx, addr)
		}
		if addr := n.pickUngossiped(living, round); addr != "" {
			if _, err := n.list.Join([]string{addr}); err != nil {
				n.log.Debug("peer responds but does not gossip", "peer", addr, "err", err)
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
	return addPeers(saved, slices.DeleteFunc(slices.Clone(entries), func(e roster.Entry) bool {
		return !e.Down || e.Name == entries[0].Name || now.Sub(e.DownAt) > maxAge || saved[e.Name] != ""
	}))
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

// pickUngossiped returns the address of a live peer that is not in the gossip at that address, a
// different one each round, or "".
func (n *Node) pickUngossiped(living []roster.Entry, round int) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var list []string
	for _, e := range living {
		if n.members[e.Name].addr != e.Addr && e.Name != n.cfg.Name {
			list = append(list, e.Addr)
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

const peersFile = "peers.json"

// loadPeers returns the saved addresses of peers by name.
func (n *Node) loadPeers() map[string]string {
	peers := map[string]string{}
	if n.cfg.Dir == "" {
		return peers
	}
	if b, err := os.ReadFile(filepath.Join(n.cfg.Dir, peersFile)); err == nil {
		if err := json.Unmarshal(b, &peers); err != nil || peers == nil {
			n.log.Warn("cannot parse the saved peers; continuing without them", "err", err)
			return map[string]string{}
		}
	}
	return peers
}

// savePeers writes the addresses of peers for the next process.
func (n *Node) savePeers(peers map[string]string) {
	if n.cfg.Dir == "" {
		return
	}
	b, _ := json.Marshal(peers)
	if err := atomicfile.Write(vfs.OS(), filepath.Join(n.cfg.Dir, peersFile), b); err != nil {
		n.log.Warn("cannot save the addresses of peers", "err", err)
	}
}
