package quarantine

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
)

// RequestKind names the requests between nodes.
const RequestKind = "quarantine"

const (
	// keepers leaves a copy when two targets end two nodes together.
	keepers = 3

	// announceTimeout is far above a round trip, and a small part of a scrape's timeout.
	announceTimeout = 250 * time.Millisecond

	// copyPause lets the marks of many targets share one request.
	copyPause = 10 * time.Millisecond

	// refreshInterval is how soon a node learns of a release, or of strikes for targets that move to it.
	// It is below the lead of a planned move.
	refreshInterval = 3 * time.Second
)

// Config configures a Quarantine. The functions are nil without a cluster.
type Config struct {
	Node string
	FS   vfs.FS
	Path string       // of the file; empty: there is none
	Log  *slog.Logger // nil discards

	LastDeath func() time.Time // of any member, as far as this node knows

	// WatchPeers returns the sorted names of the live peers, and a channel that is closed when they may have changed.
	WatchPeers func() ([]string, <-chan struct{})

	// Ask sends a request to Answer on a peer.
	Ask func(ctx context.Context, node string, request []byte) ([]byte, error)
}

// A savedState is the content of the file.
type savedState struct {
	Process string `json:"process"` // that has written it
	Board   board  `json:"board"`
}

// A copier keeps one copy of the board up to date.
type copier struct {
	store  func(ctx context.Context, b board)
	wake   chan struct{}   // of capacity 1
	stored *cell.Cell[int] // the version of this process's sheet that was last passed to store
}

// Open returns the state of a new process, with the board that the previous one has left. A missing or
// damaged file counts as empty.
func Open(cfg Config) *Quarantine {
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	isClustered := cfg.Ask != nil
	if !isClustered {
		cfg.LastDeath = func() time.Time { return time.Time{} }
		cfg.WatchPeers = func() ([]string, <-chan struct{}) { return nil, nil }
	}

	q := &Quarantine{
		cfg:         cfg,
		id:          rand.Text(),
		trial:       make(chan struct{}, 1),
		hasStrikes:  make(chan struct{}, 1),
		board:       board{},
		reportUntil: map[uint64]time.Time{},
	}
	for _, store := range []func(context.Context, board){q.writeFile, q.exchangeBoards} {
		q.copies = append(q.copies, &copier{store: store, wake: make(chan struct{}, 1), stored: cell.New(0)})
	}

	var saved savedState
	if data, err := atomicfile.Read(cfg.FS, cfg.Path); err == nil {
		_ = json.Unmarshal(data, &saved)
	}

	if isClustered && saved.Process == "" {
		q.emptyAt = time.Now()
	}

	// The crash has no time of its own. The node's name may have changed with its pod.
	if previous, ok := saved.Board[saved.Process]; ok && !previous.HasStopped {
		q.crashedAt = time.Now()
		previous.Node = cfg.Node
		previous.Version++
		previous.ChangedAt = q.crashedAt.Round(0)
		saved.Board[saved.Process] = previous
	}

	q.mergeLocked(saved.Board)
	q.edit(func(s *sheet) { s.Node = cfg.Node })
	return q
}

// Run stores and exchanges the board until ctx is done, and then records that the process has stopped.
func (q *Quarantine) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	copying, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	for _, c := range q.copies {
		wg.Go(func() { q.keepCopy(copying, c) })
	}

	q.refresh(ctx)
	q.awaitCopies(q.edit(func(s *sheet) { s.HasStopped = true }))
}

// refresh wakes the copiers when the keepers change, and regularly while there are strikes.
func (q *Quarantine) refresh(ctx context.Context) {
	var known []string
	for ctx.Err() == nil {
		peers, changed := q.cfg.WatchPeers()
		q.mu.Lock()
		q.isClusterSmall = len(peers) <= keepers
		q.mu.Unlock()

		names := selectKeepers(peers)
		isActive := q.IsActive(false)
		if isActive || !slices.Equal(names, known) {
			q.wakeCopiers()
		}
		known = names

		var due <-chan time.Time
		if isActive {
			changed = nil // a large cluster changes often
			due = time.After(refreshInterval)
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-due:
		case <-q.hasStrikes:
		}
	}
}

func (q *Quarantine) wakeCopiers() {
	for _, c := range q.copies {
		syncs.Notify(c.wake)
	}
}

func (q *Quarantine) keepCopy(ctx context.Context, c *copier) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		}

		b := q.copyBoard()
		c.store(ctx, b)
		c.stored.Set(b[q.id].Version)
		backoff.Sleep(ctx, copyPause)
	}
}

// awaitCopies waits until all copies have that version of this process's sheet, or announceTimeout has passed.
func (q *Quarantine) awaitCopies(version int) {
	timeout := time.After(announceTimeout)
	for _, c := range q.copies {
		for stored, changed := c.stored.Get(); stored < version; stored, changed = c.stored.Get() {
			select {
			case <-changed:
			case <-timeout:
				return
			}
		}
	}
}

func (q *Quarantine) copyBoard() board {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.mergeLocked(nil) // removes the expired sheets
	return maps.Clone(q.board)
}

// writeFile needs no sync: a power cut is not the fault of a target.
func (q *Quarantine) writeFile(_ context.Context, b board) {
	if q.cfg.Path != "" {
		_ = atomicfile.WriteUnsynced(q.cfg.FS, q.cfg.Path, encode(savedState{q.id, b})) // the queues report a failing disk
	}
}

// selectKeepers returns the first of the sorted peers.
func selectKeepers(peers []string) []string { return peers[:min(len(peers), keepers)] }

// exchangeBoards sends b to the keepers, and merges their responses.
func (q *Quarantine) exchangeBoards(ctx context.Context, b board) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()

	request := encode(b.selectMarked(func(id string, _ sheet) bool { return id == q.id }))
	names, _ := q.cfg.WatchPeers()

	// Any peer may be the next owner of a target that is set aside, and must not even send a request.
	// Such marks are rare.
	if !slices.ContainsFunc(b[q.id].Reading, func(m mark) bool { return m.Strikes >= maxStrikes }) {
		names = selectKeepers(names)
	}

	var wg sync.WaitGroup
	for _, name := range names {
		wg.Go(func() {
			if response, err := q.cfg.Ask(ctx, name, request); err == nil { // the others have a copy too
				_, _ = q.mergeEncoded(response)
			}
		})
	}
	wg.Wait()
}

// Answer merges the sheets of a peer. It returns the sheets with marks, the current version of each received
// sheet, and the sheets of the peer's earlier processes.
func (q *Quarantine) Answer(_ context.Context, from string, request []byte) ([]byte, error) {
	sent, err := q.mergeEncoded(request)
	if err != nil {
		return nil, err
	}

	isWanted := func(id string, s sheet) bool {
		_, wasSent := sent[id]
		return wasSent || s.Node == from
	}
	return encode(q.copyBoard().selectMarked(isWanted)), nil
}

// mergeEncoded merges the sheets in data, and returns them.
func (q *Quarantine) mergeEncoded(data []byte) (board, error) {
	var b board
	if err := json.Unmarshal(data, &b); err != nil {
		return nil, err
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	hadStrikes := len(q.strikes) > 0
	q.mergeLocked(b)
	if !hadStrikes && len(q.strikes) > 0 {
		syncs.Notify(q.hasStrikes)
	}
	return b, nil
}

func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic("BUG: encode the board: " + err.Error())
	}
	return data
}
