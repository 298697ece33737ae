package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// A supervisedWorld gives each process of a World a real Quarantine, and restarts those that die. The
// Quarantines have goroutines, so it runs in a bubble whose clock advances in step with the World's.
type supervisedWorld struct {
	ctx      context.Context
	wg       sync.WaitGroup
	changed  *cell.Cell[int]                 // is set when the peers may have changed
	wipes    bool                            // a node returns without its disk
	restarts func(crashes int) time.Duration // the supervisor's delay

	mu sync.Mutex // guards the rest; the test holds it except during advance
	*World
	processes map[*Node]*process
	slow      int            // this many of the last targets take most of their interval
	deadly    int            // this many of the first targets end their reader
	skipped   []int          // scrapes of each target, because of the quarantine
	crashes   map[string]int // by host
	deaths    int
}

type process struct {
	*quarantine.Quarantine
	disk    *vfs.Mem
	ctx     context.Context
	end     context.CancelFunc
	hasRead map[int]bool // by target
	peers   []string
	changes int // of the roster, when peers was set
}

const strikesFile = "quarantine.json"

// restartAsKubernetes restarts at once, and then doubles the delay from ten seconds to five minutes.
func restartAsKubernetes(crashes int) time.Duration {
	if crashes == 1 {
		return time.Second
	}
	return backoff.Delay(10*time.Second, 5*time.Minute, crashes-2)
}

// playSupervised returns the result of play for a settled cluster.
func playSupervised(t *testing.T, seed uint64, nodes int, play func(w *supervisedWorld) string) (failure string) {
	synctest.Test(t, func(t *testing.T) {
		cfg := healthyConfig(seed)
		cfg.Delay = 20 * time.Millisecond
		cfg.Interval = 15 * time.Second

		ctx, cancel := context.WithCancel(t.Context())
		w := &supervisedWorld{
			World: New(cfg), ctx: ctx, changed: cell.New(0), restarts: restartAsKubernetes,
			processes: map[*Node]*process{}, skipped: make([]int, cfg.Keys), crashes: map[string]int{},
		}
		w.serveSlot = w.startScrape
		time.Sleep(time.Until(w.start))
		defer w.wg.Wait()
		defer cancel()

		w.mu.Lock()
		defer w.mu.Unlock()
		for i := range nodes {
			disk := vfs.NewMem()
			_ = atomicfile.Write(disk, strikesFile, []byte(`{"process":"stopped"}`)) // memory has no faults
			w.startProcess(nodeName(i), disk)
		}
		w.advance(2 * cfg.Interval)
		failure = play(w)
	})
	return failure
}

// advance runs the World and the goroutines in turns.
func (w *supervisedWorld) advance(d time.Duration) {
	const step = 50 * time.Millisecond
	for range d / step {
		w.Run(step)
		w.updatePeers()

		w.mu.Unlock()
		time.Sleep(step)
		synctest.Wait()
		w.mu.Lock()
	}
}

func (w *supervisedWorld) updatePeers() {
	for n, p := range w.processes {
		if changes := n.roster.Changes(); changes != p.changes {
			p.changes = changes
			p.peers = slices.Sorted(slices.Values(n.roster.LivingNames(n.clock())))
			w.changed.Set(0)
		}
	}
}

func (w *supervisedWorld) startProcess(host string, disk *vfs.Mem) {
	n := w.Start(host)
	p := &process{disk: disk, hasRead: map[int]bool{}}
	p.ctx, p.end = context.WithCancel(w.ctx)

	p.Quarantine = quarantine.Open(quarantine.Config{
		Node: host, FS: disk, Path: strikesFile,
		LastDeath: func() time.Time {
			w.mu.Lock()
			defer w.mu.Unlock()
			return n.roster.FindLastDeath()
		},
		WatchPeers: func() ([]string, <-chan struct{}) {
			w.mu.Lock()
			defer w.mu.Unlock()
			_, changed := w.changed.Get()
			return p.peers, changed
		},
		Ask: func(ctx context.Context, peer string, request []byte) ([]byte, error) {
			time.Sleep(w.cfg.Delay)

			w.mu.Lock()
			to := w.processes[w.Node(peer)]
			w.mu.Unlock()
			if to == nil || p.ctx.Err() != nil {
				return nil, errors.New("connection refused")
			}
			return to.Answer(ctx, host, request)
		},
	})

	w.processes[n] = p
	w.wg.Go(func() { p.Run(p.ctx) })
}

// crash ends the process of n, if it still runs. Its successor gets the file as it is now.
func (w *supervisedWorld) crash(n *Node, end func(*Node)) {
	p := w.processes[n]
	if p == nil {
		return
	}

	disk := vfs.NewMem()
	if content, err := atomicfile.Read(p.disk, strikesFile); err == nil && !w.wipes {
		_ = atomicfile.Write(disk, strikesFile, content) // memory has no faults
	}

	end(n)
	p.end()
	delete(w.processes, n)
	w.deaths++
	w.crashes[n.Host]++

	w.after(w.restarts(w.crashes[n.Host]), func() {
		delete(w.offline, n.Host)
		w.startProcess(n.Host, disk)
	})
}

// startScrape reads a response as package scrape does. Deadly pages, and a tenth of the others, are large.
func (w *supervisedWorld) startScrape(n *Node, d schedule.Due) {
	i := w.index[d.Key]
	p := w.processes[n]
	target := quarantine.Target{Key: uint64(d.Key), Name: fmt.Sprint(i), Interval: w.cfg.Interval}
	isNew := !p.hasRead[i] || d.From != "" || d.CaughtUp
	isDeadly := i < w.deadly

	readTime := 5 * time.Millisecond
	switch {
	case i >= w.cfg.Keys-w.slow:
		readTime = w.cfg.Interval * 2 / 3
	case isDeadly || i%10 == 0:
		readTime = 300 * time.Millisecond
	}

	w.wg.Go(func() {
		watch, err := p.Check(target, isNew)
		if err == nil {
			err = watch.Begin(p.ctx)
		}
		if err == nil {
			time.Sleep(readTime)
		}

		w.mu.Lock()
		switch {
		case p.ctx.Err() != nil:
		case err != nil:
			w.skipped[i]++
		case isDeadly:
			w.crash(n, (*Node).Kill)
		default:
			p.hasRead[i] = true
			w.recordServed(n, d)
		}
		w.mu.Unlock()

		watch.End()
	})
}

func TestDeadlyTargetsEndThreeProcessesEach(t *testing.T) {
	playSeeds(t, budget{seeds: 16, divisor: 4}, func(seed uint64) string {
		return playSupervised(t, seed, []int{3, 10}[seed%2], func(w *supervisedWorld) string {
			w.deadly = 1 + int(seed/2%2)
			w.wipes = seed/4%2 == 1
			began := w.Now()
			w.advance(4*time.Minute + w.cfg.Interval)

			got := w.Tally(began+time.Minute, began+4*time.Minute)
			slotsOfDeadly := got.Slots / w.cfg.Keys * w.deadly
			share := 1 - float64(got.Missed-slotsOfDeadly)/float64(got.Slots-slotsOfDeadly)
			skips := slices.Max(w.skipped[w.deadly:])
			if w.deaths == 0 || w.deaths > 3*w.deadly || share < 0.99 || skips > 2 {
				return fmt.Sprintf("%d deaths; the others have %.1f%% of their scrapes, and %d skips", w.deaths, 100*share, skips)
			}
			return ""
		})
	})
}

func TestCrashesForOtherReasonsSetNoTargetAside(t *testing.T) {
	drawSeconds := func(w *supervisedWorld, limit int) time.Duration {
		return time.Duration(w.rnd.Int64N(int64(limit) * int64(time.Second)))
	}

	causes := []func(w *supervisedWorld){
		func(w *supervisedWorld) { // kill -9 in a loop
			w.advance(2*time.Second + drawSeconds(w, 20))
			w.crash(w.Node(nodeName(0)), (*Node).Kill)
		},
		func(w *supervisedWorld) { // hosts fail
			w.advance(drawSeconds(w, 30))
			for _, n := range w.Alive() {
				if w.rnd.IntN(3) == 0 {
					w.crash(n, (*Node).Vanish)
				}
			}
		},
		func(w *supervisedWorld) { // too little memory for all
			w.advance(drawSeconds(w, 10))
			if alive := w.Alive(); len(alive) > 0 {
				w.crash(alive[w.rnd.IntN(len(alive))], (*Node).Kill)
			}
		},
	}

	playSeeds(t, budget{seeds: 54, divisor: 4}, func(seed uint64) string {
		return playSupervised(t, seed, []int{1, 3, 10}[seed/3%3], func(w *supervisedWorld) string {
			w.wipes = seed%2 == 0
			w.restarts = func(int) time.Duration { return 2 * time.Second }
			for range 10 {
				causes[seed%3](w)
			}
			w.advance(time.Minute)

			if skips := slices.Max(w.skipped); skips > 2 {
				return fmt.Sprintf("after %d deaths, a target has missed %d scrapes", w.deaths, skips)
			}
			return ""
		})
	})
}

// Two deadly targets often end all three nodes before the first is back.
func TestClusterThatLosesAllItsDisksFindsDeadlyTargets(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		return playSupervised(t, seed, 3, func(w *supervisedWorld) string {
			w.deadly = 2
			w.wipes = true
			w.restarts = func(int) time.Duration { return 10 * time.Second }
			w.advance(5 * time.Minute)

			deaths := w.deaths
			w.advance(time.Minute)
			if deaths > 9 || w.deaths > deaths+w.deadly { // the first three are forgotten
				return fmt.Sprintf("%d deaths, and %d a minute later", deaths, w.deaths)
			}
			return ""
		})
	})
}

// Most crashes of a fast loop hit a slow response. In a slower loop it may be hit by nearly all of them, and
// cannot be told from a deadly one.
func TestSlowTargetIsScrapedSoonAfterAFastLoopOfCrashes(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		return playSupervised(t, seed, []int{1, 3}[seed%2], func(w *supervisedWorld) string {
			w.slow = 3
			w.restarts = func(int) time.Duration { return time.Second }
			for range 20 * len(w.nodes) {
				w.advance(time.Duration(2+w.rnd.IntN(15/len(w.processes))) * time.Second)
				w.crash(w.Node(nodeName(w.rnd.IntN(len(w.processes)))), (*Node).Kill)
				w.advance(1500 * time.Millisecond)
			}

			w.advance(time.Minute)
			before := slices.Clone(w.skipped)
			w.advance(2 * w.cfg.Interval)
			if !slices.Equal(before, w.skipped) {
				return fmt.Sprintf("a minute after the last crash, a target is still set aside; skips: %v", w.skipped[57:])
			}
			return ""
		})
	})
}
