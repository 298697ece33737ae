package member

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

const (
	// maxBackoff bounds the time for which a node stays alone after its peers have become reachable.
	maxBackoff = 15 * time.Second // between two attempts to find peers

	// A crashed predecessor keeps the name for only a few seconds, so these attempts have no backoff.
	nameRetry = time.Second // between two attempts while the name is taken

	// A longer grace period delays the first node of a cluster. With a shorter one, nodes that start together
	// would each serve all targets.
	joinGracePeriod = 3 * time.Second        // at the start: how long configured peers may take to listen
	joinRetry       = 250 * time.Millisecond // between two attempts meanwhile

	// One live address is enough to join, and each dead one costs a failed attempt.
	maxSavedPeers = 32 // saved peers to try if the lookup fails
)

// A joinResult is the outcome of an attempt to join peers.
type joinResult uint8

const (
	joinSucceeded  joinResult = iota // a peer accepted this node
	joinStalled                      // this node was paused, and sends no request until it has withdrawn
	joinNoPeers                      // the lookup returned no other address
	joinNoResponse                   // no peer listens at its address
	joinFailed                       // the lookup failed, or no peer accepted this node
	joinLagging                      // the lookup is out of date, and no participant is known
)

// A joiner finds the cluster at the start, and reconnects to peers after a partition.
type joiner struct {
	cfg        *Config
	state      *clusterState
	client     *peerClient
	counters   *counters
	joinGossip func(addrs []string) (joined int, err error)

	file  peerFile
	alone aloneLog // used only by the goroutine of keepJoining
	lag   lagWait  // likewise
}

// keepJoining searches for peers until some are found, and again every Rejoin. While another
// process has this node's name, it tries every second.
//
// Nodes that are started together do not listen at the same instant. A node with configured peers
// therefore waits for joinGracePeriod before it starts a cluster of its own.
func (j *joiner) keepJoining(ctx context.Context) {
	if j.cfg.Peers == nil {
		j.rejoinSavedPeers(ctx)
		return
	}

	begin := time.Now()
	j.lag.begin = begin
	retry := backoff.Backoff{Min: time.Second, Max: maxBackoff}
	for {
		result := j.joinCluster(ctx, time.Since(begin) < joinGracePeriod)
		if j.state.currentStage() == roster.Displaced {
			j.counters.countEvent(eventConflict) // the name was still taken
		}

		var delay time.Duration
		switch {
		case result == joinSucceeded:
			delay = j.cfg.Rejoin
		case result == joinLagging:
			delay = lagRetry
		case result == joinStalled, result == joinNoResponse && time.Since(begin) < joinGracePeriod:
			delay = joinRetry
		default:
			delay = retry.Next()
		}

		if !j.awaitNextAttempt(ctx, delay, result) {
			return
		}
	}
}

// awaitNextAttempt waits until the next attempt to join is due. It returns false if ctx is done
// first.
func (j *joiner) awaitNextAttempt(ctx context.Context, delay time.Duration, result joinResult) bool {
	next := time.Now().Add(delay)
	for {
		if !backoff.Sleep(ctx, min(nameRetry, max(delay, joinRetry))) {
			return false
		}

		wantsAttempt := result != joinSucceeded || j.cfg.Rejoin > 0
		due := wantsAttempt && !time.Now().Before(next)
		if due || j.state.currentStage() == roster.Displaced {
			return true
		}
	}
}

// joinCluster contacts some of the peers from the lookup, or saved peers if that fails. While
// mayWait is set, failed requests do not make this node start alone.
func (j *joiner) joinCluster(ctx context.Context, mayWait bool) joinResult {
	peers, spare, reason := j.lookUpPeers(ctx)
	result, reasons := joinAny(ctx, peers, j.joinPeer)
	if result != joinStalled && j.searchCluster(ctx, spare) == joinStalled {
		result = joinStalled
	}

	// Peers that are starting too do not end the wait, because each may know other nodes.
	isSearching := result != joinStalled && ctx.Err() == nil && j.state.needsCluster()
	if isSearching && j.lag.mustWait() {
		return joinLagging
	}

	// Any known peer counts as a success, because the seed peers may have died.
	hasOtherPeers := j.state.hasPeers() && ctx.Err() == nil && result != joinStalled
	switch {
	case result == joinSucceeded, hasOtherPeers:
		j.recordResult(joinSucceeded, nil)
		return joinSucceeded
	case ctx.Err() != nil, result == joinStalled:
		return result // the failure is local
	case len(peers) == 0 && reason == nil:
		j.alone.logAlone(joinNoPeers, "")
		j.recordResult(joinNoPeers, nil)
		return joinNoPeers
	case reason == nil && mayWait:
		return joinNoResponse // a peer that is stopping or paused rejects requests or drops the connection
	case reason != nil:
		result = joinFailed
		reasons = append([]string{reason.Error()}, reasons...)
	}

	text := strings.Join(reasons, "; ")
	j.alone.logAlone(result, text)
	j.recordResult(result, errors.New(text))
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

	result := joinNoResponse
	var reasons []string
	for i, err := range errs {
		if err == nil {
			return joinSucceeded, nil
		}
		if errors.Is(err, errStalled) {
			return joinStalled, nil
		}

		var op *net.OpError
		isDialError := errors.As(err, &op) && op.Op == "dial"
		if !errors.Is(err, context.DeadlineExceeded) && !isDialError {
			result = joinFailed
		}
		reasons = append(reasons, peers[i]+": "+formatJoinError(err))
	}

	slices.Sort(reasons)
	return result, reasons
}

// joinPeer exchanges entries with a peer, which reveals a name conflict, and joins its gossip.
// Foreign nodes support only the latter.
func (j *joiner) joinPeer(ctx context.Context, addr string) error {
	err := j.client.syncEntries(ctx, addr)
	if _, ok := errors.AsType[rejectionError](err); ok {
		return err
	}

	joined, joinErr := j.joinGossip([]string{addr})
	if err != nil { // a foreign node names the divvy nodes only in the gossip
		j.confirmMembers(ctx)
	}

	switch {
	case err == nil || joined > 0:
		return nil
	case errors.Is(err, errNoRoute):
		return fmt.Errorf("it is not a node of a cluster, or it is a node of Grafana Alloy that rejects this one: %w",
			joinErr)
	}
	return err
}

// confirmMembers exchanges entries with the divvy nodes that only an open gossip knows. Strangers fail.
func (j *joiner) confirmMembers(ctx context.Context) {
	joinAny(ctx, j.state.listUnconfirmed(), j.client.syncEntries)
}

// formatJoinError returns an error's text on one line, without the URL and with a hint at the
// likely cause.
func formatJoinError(err error) string {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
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
func (j *joiner) recordResult(result joinResult, reason error) {
	if result == joinSucceeded {
		j.alone.logJoined()
	}
	j.state.recordSearch(reason)
}

// lookUpPeers returns the addresses to try first and the remaining ones, except for listJoinedAddrs.
func (j *joiner) lookUpPeers(ctx context.Context) (peers, spare []string, err error) {
	began := time.Now()
	peers, err = j.cfg.Peers(ctx)
	j.lag.recordLookup(began, peers, err)

	limit := j.cfg.MaxPeers
	if err != nil {
		peers = slices.Sorted(maps.Values(j.file.loadPeers()))
		limit = maxSavedPeers
	}

	joined := j.state.listJoinedAddrs()
	peers = slices.DeleteFunc(slices.Clone(peers), func(p string) bool { return joined[p] })

	// In a fixed order, all nodes would contact the same few peers, and each attempt the same dead ones.
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	if limit > 0 && len(peers) > limit {
		peers, spare = peers[:limit], peers[limit:]
	}
	return peers, spare, err
}
