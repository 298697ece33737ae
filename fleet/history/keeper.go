package history

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// roundInterval is that of the scans of targets, whose result a round shares. A large cluster has
	// half as many rounds.
	roundInterval = 15 * time.Second

	// minRoundGap lets one round cover the changes of several nodes.
	minRoundGap = 500 * time.Millisecond

	// maxRoundGap is the time between two rounds beyond which the process must have been paused.
	maxRoundGap = 75 * time.Second

	// Rounds exchange the entries of the last recentSpan. Older ones, as from the other side of a
	// split, arrive with the whole Record.
	recentSpan    = 5 * time.Minute
	wholeInterval = 15 * time.Minute

	// maxFetches limits the requests for records in one round.
	maxFetches = 3

	// formatVersion changes when an earlier build would misread a stored Record.
	formatVersion = 1
)

// Config holds the data sources of a Keeper. Its functions are like those of fleet.Env.
type Config struct {
	fleet.Env

	Events  func(since time.Time) []fleet.Event // that this process has observed, with those of its problems
	Targets func() []*status.Target             // that this node owns
	Sources func() ([]status.Source, time.Time) // of logs, and when they were listed

	// NeedsVerdict reports whether this node may have a problem that only the status of the fleet can confirm.
	NeedsVerdict func() bool

	// RecordVerdict polls the status of the fleet, and adds such problems to Events. If isNeeded is false, it
	// sends no request, and ends the problems that it has added.
	RecordVerdict func(ctx context.Context, isNeeded bool)
}

// A Keeper maintains this node's Record. It is safe for concurrent use.
type Keeper struct {
	cfg     Config
	poller  *poll.Poller
	counter *jobCounter
	events  poll.Cached[[]fleet.Event]

	mu       sync.Mutex
	record   Record
	observed time.Time             // when this node last added its own events
	fetched  map[process]time.Time // when the whole Record was last received
}

// A process identifies one run of a peer.
type process struct{ name, instance string }

// NewKeeper returns a Keeper without a past.
func NewKeeper(cfg Config, poller *poll.Poller) *Keeper {
	cfg.Env = cfg.WithDefaults()
	now := cfg.Now()
	return &Keeper{
		cfg:      cfg,
		poller:   poller,
		counter:  &jobCounter{cfg: cfg, started: now, listedAt: now},
		observed: now,
		fetched:  map[process]time.Time{},
	}
}

// storedRecord is the format on disk.
type storedRecord struct {
	Version int `json:"version"`
	Record
}

// Encode returns the Record for Restore in the next process.
func (k *Keeper) Encode() ([]byte, error) {
	return json.Marshal(storedRecord{formatVersion, k.observeSelf()})
}

// Restore adds the result of Encode. If it fails, it adds nothing.
func (k *Keeper) Restore(data []byte) error {
	var stored storedRecord
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}
	if stored.Version != formatVersion {
		return fmt.Errorf("its format has version %d, and this build reads version %d", stored.Version, formatVersion)
	}

	k.add(stored.Record)
	return nil
}

// AddEvent records an event about this node.
func (k *Keeper) AddEvent(kind, text string) {
	e := fleet.Event{At: k.cfg.Now(), Seen: k.cfg.Self, Node: k.cfg.Self, Kind: kind, Text: text, Moved: -1}
	k.add(newRecord(e.At, []fleet.Event{e}))
}

func (k *Keeper) loadRecord() Record {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.record
}

// add merges other into the Record, and returns the result.
func (k *Keeper) add(other Record) Record {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.record = k.record.merge(other, k.cfg.Now())
	return k.record
}

// observeSelf adds this node's latest events to the Record, and returns the result.
func (k *Keeper) observeSelf() Record {
	now := k.cfg.Now().Round(0) // the monotonic clock stops while the host sleeps
	k.mu.Lock()
	last := k.observed
	k.observed = now
	k.mu.Unlock()

	own := newRecord(now, k.cfg.Events(last.Add(-recentSpan)))
	if now.Sub(last).Abs() > maxRoundGap {
		last = now
	}
	own.Observed = []period{{fleet.ChooseEarlier(last, now), now}}
	return k.add(own)
}

// ListNotes returns a note for each job that has recently vanished, gone quiet or multiplied.
func (k *Keeper) ListNotes() []fleet.Problem { return k.loadRecord().Jobs.listNotes(k.cfg.Now()) }

// ListEvents polls all nodes, and returns the history of the fleet, the oldest event first. Events of
// the kind fleet.EventUnobserved show what it lacks.
func (k *Keeper) ListEvents(ctx context.Context) []fleet.Event {
	now := k.cfg.Now()
	return slices.Clone(k.events.Get(now, poll.CacheTTL, func() []fleet.Event {
		silent := k.collectEvents(poll.DetachContext(ctx), time.Time{})
		list := k.observeSelf().listEvents(now)

		for _, s := range silent {
			e := newGap(k.cfg.Now(), fmt.Sprintf("the latest events of %s are not known: %s", s.Name, s.Reason))
			e.Node = s.Name
			list = append(list, e)
		}
		return list
	}))
}

// Answer returns the response to a request of a peer's Keeper, or poll.ErrUnknown for any other.
func (k *Keeper) Answer(_ context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantEvents:
		return fleet.NonNil(k.cfg.Events(req.Since)), nil
	case poll.WantRecord:
		return k.observeSelf().selectSince(req.Since), nil
	case poll.WantJobs:
		return k.counter.countJobs(), nil
	}
	return nil, poll.ErrUnknown
}

// Run keeps the Record current until ctx is done, which must be when the components begin to stop.
func (k *Keeper) Run(ctx context.Context) {
	context.AfterFunc(ctx, func() { k.counter.isStopped.Store(true) })

	var sampleDue time.Time
	for ctx.Err() == nil {
		// A small cluster may replace all its nodes within one interval, so each change starts a round.
		interval := roundInterval
		_, changed := k.cfg.View.Get()
		if _, isLarge := k.poller.ListWatched(); isLarge {
			interval *= 2
			changed = nil
		}

		isDue := !time.Now().Before(sampleDue)
		isPolling := k.exchangeEvents(ctx)
		if isPolling && isDue && !sampleDue.IsZero() {
			k.sampleJobs(ctx)
		} else if isDue {
			k.cfg.RecordVerdict(ctx, false) // another node polls, and records the problems that still last
		}
		if isDue {
			sampleDue = time.Now().Add(poll.UntilNext(k.cfg.Now(), interval))
		}

		backoff.Sleep(ctx, minRoundGap)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(time.Until(sampleDue)):
		}
	}
}

// exchangeEvents copies the Record of the first node that provides one. If no earlier node does, it
// polls all nodes instead.
func (k *Keeper) exchangeEvents(ctx context.Context) (isPolling bool) {
	k.observeSelf()

	earlier := slices.DeleteFunc(k.cfg.ListLivePeers(), func(p fleet.Peer) bool { return p.Foreign || p.Name >= k.cfg.Self })
	slices.SortFunc(earlier, func(a, b fleet.Peer) int { return cmp.Compare(a.Name, b.Name) })
	for i, p := range earlier {
		if i == maxFetches || k.tryFetchRecord(ctx, p) {
			return false
		}
	}

	silent := k.collectEvents(ctx, k.cfg.Now().Add(-recentSpan))
	k.fetchNewRecords(ctx, silent)
	return true
}

// collectEvents adds the events of all nodes since a time, and returns the nodes that did not respond.
func (k *Keeper) collectEvents(ctx context.Context, since time.Time) []fleet.Silent {
	now := k.cfg.Now()
	req := poll.Request{Want: poll.WantEvents, Since: since}
	polled := poll.All(ctx, k.poller, req, func() []fleet.Event { return k.cfg.Events(since) })
	k.add(newRecord(now, polled.Values()...))
	return polled.Silent
}

// fetchNewRecords adds the records of some peers that may know more than their recent events.
func (k *Keeper) fetchNewRecords(ctx context.Context, silent []fleet.Silent) {
	peers := slices.DeleteFunc(k.cfg.ListLivePeers(), func(p fleet.Peer) bool {
		isSilent := slices.ContainsFunc(silent, func(s fleet.Silent) bool { return s.Name == p.Name })
		if isSilent {
			k.setFetched(p, time.Time{})
		}
		return isSilent || k.hasFetched(p)
	})

	// The order is random, so that peers without records do not keep the others from being asked.
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	var wg sync.WaitGroup
	for _, p := range peers[:min(len(peers), maxFetches)] {
		wg.Go(func() { k.tryFetchRecord(ctx, p) })
	}
	wg.Wait()
}

// tryFetchRecord adds the Record of a peer, and reports whether the peer has provided it.
func (k *Keeper) tryFetchRecord(ctx context.Context, p fleet.Peer) bool {
	ctx, cancel := context.WithTimeout(ctx, poll.Timeout)
	defer cancel()

	req := poll.Request{Want: poll.WantRecord}
	if k.hasFetched(p) {
		req.Since = k.cfg.Now().Add(-recentSpan)
	}
	record, err := poll.Send[Record](ctx, k.poller, p, req)

	// The peer may have learnt of an earlier time, which must not seem observed without its entries.
	if err == nil && !k.loadRecord().hasObserved(record.Observed, req.Since) {
		req.Since = time.Time{}
		record, err = poll.Send[Record](ctx, k.poller, p, req)
	}
	if err != nil {
		k.setFetched(p, time.Time{})
		return false
	}

	k.add(record)
	if req.Since.IsZero() {
		k.setFetched(p, k.cfg.Now())
	}
	return true
}

// hasFetched reports whether the whole Record of a peer was received within wholeInterval.
func (k *Keeper) hasFetched(p fleet.Peer) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.cfg.Now().Sub(k.fetched[process{p.Name, p.Instance}]) < wholeInterval
}

func (k *Keeper) setFetched(p fleet.Peer, at time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fetched[process{p.Name, p.Instance}] = at
	maps.DeleteFunc(k.fetched, func(_ process, at time.Time) bool { return k.cfg.Now().Sub(at) >= wholeInterval })
}

// sampleJobs compares the jobs of all nodes with their usual volume, and records the problems of the fleet.
func (k *Keeper) sampleJobs(ctx context.Context) {
	polled := poll.All(ctx, k.poller, poll.Request{Want: poll.WantJobs}, k.counter.countJobs)
	s := newSample(polled, k.cfg.Now())

	k.mu.Lock()
	jobs, noted := k.record.Jobs.observe(s, k.record.Events)
	k.record.Jobs = jobs
	k.mu.Unlock()

	k.add(newRecord(s.at, noted))
	k.cfg.RecordVerdict(ctx, slices.ContainsFunc(polled.Values(), func(n nodeJobs) bool { return n.NeedsVerdict }))
}
