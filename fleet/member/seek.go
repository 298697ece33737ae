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
	joinGracePeriod = 3 * time.Second        // at the start: how long peers that are named may take to listen
	joinRetry       = 250 * time.Millisecond // between two attempts meanwhile
	maxSavedPeers   = 32                     // remembered peers to try when none can be looked up
)

// A joinResult is what came of looking for peers.
type joinResult uint8

const (
	joinSucceeded  joinResult = iota // somebody answered
	joinStalled                      // this node was stopped and does not ask before it has withdrawn
	joinNoPeers                      // there is nobody to meet yet
	joinNoResponse                   // no peer listens at its address
	joinFailed                       // no peer can be looked up, or none takes this node in
)

// keepJoining looks for peers until some are found, and again every Rejoin. While
// another process has this node's name it tries every second.
//
// Nodes that are started together do not listen at the same instant. So that
// each does not begin a cluster of its own, one whose peers are named waits a
// moment for one of them.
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

// awaitNextAttempt waits until peers are to be looked for again. It returns false
// if ctx is done before.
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

// joinCluster contacts some of the peers that can be looked up, or else are remembered.
// While mayWait is set, failed requests do not make this node start alone.
func (n *Node) joinCluster(ctx context.Context, mayWait bool) joinResult {
	peers, spare, reason := n.lookUpPeers(ctx)
	result, reasons := joinAny(ctx, peers, n.joinPeer)
	if result != joinStalled && n.searchCluster(ctx, spare) == joinStalled {
		result = joinStalled
	}
	switch {
	case result == joinSucceeded, n.hasPeers() && ctx.Err() == nil && result != joinStalled: // whoever is looked up may have died
		n.recordResult(joinSucceeded, nil)
		return joinSucceeded
	case ctx.Err() != nil, result == joinStalled:
		return result // says nothing about the peers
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

// joinAny calls meet for all peers at once. It returns met if a peer accepted this
// node, away if this node was stopped meanwhile, silent if no peer responded,
// and the reason for each failure.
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

// joinPeer exchanges entries with a peer, which tells whether this node's name is
// taken, and joins its gossip. Nodes of other software only know the latter.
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

// logAlone says that this node goes on without peers: calmly while that may
// be because it is the first, and again only if the reason has changed or it
// has lasted.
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
		n.log.Info("no other node is known yet; this one begins the cluster")
	case result == joinNoResponse && !lasting:
		n.log.Info("no peer answers yet; this node runs alone and tries again", "why", reason)
	default:
		n.log.Warn("no peer found; this node runs alone and tries again", "why", reason)
	}
}

// formatJoinError returns an error's text without line breaks, and without the request
// that it happened to.
func formatJoinError(err error) string {
	var urlErr *url.Error
	if errors.As(err, &urlErr) {
		err = urlErr.Err
	}
	text := strings.Join(strings.Fields(err.Error()), " ")
	switch {
	case strings.Contains(text, "http2: client connection lost"):
		return "it takes connections and answers nothing: " + text
	case strings.HasSuffix(text, "EOF"):
		return "it ends the connection without an answer, as who expects TLS does: " + text
	case strings.Contains(text, "http2:"):
		return "something else than HTTP/2 is spoken there: " + text
	}
	return text
}

// recordResult notes that peers were looked for, and why none was found.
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

// listJoinedAddrs returns the addresses at which there is nothing to join: this node's own, and while
// it serves, those of the living peers that are in the gossip.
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

// healPartitions keeps in touch with nodes that were there once: every few seconds it
// tries one that is missing. So the parts of a partition find each other
// again, without DNS.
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
				n.log.Debug("peer answers but does not gossip", "peer", addr, "err", err)
			}
		}
	}
}

// addPeers notes the addresses of living peers by name. It reports whether
// any is new.
func addPeers(saved map[string]string, living []roster.Entry) (isNew bool) {
	for _, e := range living {
		if saved[e.Name] != e.Addr {
			saved[e.Name] = e.Addr
			isNew = true
		}
	}
	return isNew
}

// addLostPeers is like addPeers for those that have joined and were found dead between two turns of
// heal. Without them, a split right after a join would last until the next lookup of peers. The
// first entry is that of this node.
func addLostPeers(saved map[string]string, entries []roster.Entry, now time.Time) bool {
	const maxAge = 30 * time.Second // of a death; a turn with failing requests takes less
	return addPeers(saved, slices.DeleteFunc(slices.Clone(entries), func(e roster.Entry) bool {
		return !e.Down || e.Name == entries[0].Name || now.Sub(e.DownAt) > maxAge || saved[e.Name] != ""
	}))
}

// pickMissing returns the address of one remembered peer that is not among the
// living, another one each turn, or "".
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

// pickUngossiped returns the address of one living peer that is not in the gossip
// at that address, another one each turn, or "".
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

// pickRoundRobin returns one element of the sorted list, another one each turn, or "".
func pickRoundRobin(list []string, round int) string {
	if len(list) == 0 {
		return ""
	}
	slices.Sort(list)
	return list[round%len(list)]
}

const peersFile = "peers.json"

// loadPeers returns the addresses of peers by name, as they were last remembered.
func (n *Node) loadPeers() map[string]string {
	peers := map[string]string{}
	if n.cfg.Dir == "" {
		return peers
	}
	if b, err := os.ReadFile(filepath.Join(n.cfg.Dir, peersFile)); err == nil {
		if err := json.Unmarshal(b, &peers); err != nil || peers == nil {
			n.log.Warn("remembered peers not understood; going on without them", "err", err)
			return map[string]string{}
		}
	}
	return peers
}

// savePeers writes the peers for the process after this one.
func (n *Node) savePeers(peers map[string]string) {
	if n.cfg.Dir == "" {
		return
	}
	b, _ := json.Marshal(peers)
	if err := atomicfile.Write(vfs.OS(), filepath.Join(n.cfg.Dir, peersFile), b); err != nil {
		n.log.Warn("peers not remembered", "err", err)
	}
}
