package quarantine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	interval      = 15 * time.Second
	detectionTime = time.Second // from a death to the takeover
	joinTime      = 5 * time.Second
)

// A world is a cluster with supervisors, whose processes have real Quarantines. It runs in a bubble.
type world struct {
	ctx      context.Context
	wg       sync.WaitGroup
	changed  *cell.Cell[int]
	wipes    bool                            // a node returns without its disk
	restarts func(crashes int) time.Duration // the supervisor's delay

	mu        sync.Mutex
	random    *rand.Rand
	nodes     map[string]*process // the latest process of each
	targets   []*target
	deaths    []time.Time
	lastDeath time.Time
}

type process struct {
	*Quarantine
	name     string
	disk     *vfs.Mem
	crashes  int
	ctx      context.Context
	end      context.CancelFunc
	isMember bool // it owns targets, or has died and nobody has noticed
}

type target struct {
	Target
	isDeadly bool
	readTime time.Duration

	reader  *process    // of the previous response
	scraped []time.Time // slots
	skipped int         // because of the quarantine
}

// restartAsKubernetes doubles the delay from ten seconds to five minutes.
func restartAsKubernetes(crashes int) time.Duration {
	if crashes == 1 {
		return time.Second
	}
	return backoff.Delay(10*time.Second, 5*time.Minute, crashes-2)
}

// inWorld runs f with some nodes and 60 harmless targets, which have been scraped for a while.
func inWorld(t *testing.T, seed uint64, nodes int, f func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		w := &world{
			ctx:      ctx,
			changed:  cell.New(0),
			restarts: restartAsKubernetes,
			random:   rand.New(rand.NewPCG(seed, 110)),
			nodes:    map[string]*process{},
		}
		defer w.wg.Wait()
		defer cancel()

		for i := range nodes {
			disk := vfs.NewMem()
			_ = atomicfile.Write(disk, "quarantine.json", []byte(`{"process":"stopped"}`)) // memory has no faults
			w.start(fmt.Sprint("node-", i), disk, 0)
		}
		for range 60 {
			w.addTarget(false)
		}
		time.Sleep(2 * interval)
		f(w)
	})
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) drawDuration(limit time.Duration) (d time.Duration) {
	w.locked(func() { d = time.Duration(w.random.Int64N(int64(limit))) })
	return d
}

func (w *world) start(name string, disk *vfs.Mem, crashes int) {
	p := &process{name: name, disk: disk, crashes: crashes}
	p.ctx, p.end = context.WithCancel(w.ctx)
	p.Quarantine = Open(Config{
		Node: name, FS: disk, Path: "quarantine.json",
		LastDeath: func() (at time.Time) {
			w.locked(func() { at = w.lastDeath })
			return at
		},
		WatchPeers: func() ([]string, <-chan struct{}) {
			_, changed := w.changed.Get()
			return slices.DeleteFunc(w.listLiving(), func(peer string) bool { return peer == name }), changed
		},
		Ask: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			time.Sleep(time.Millisecond)
			peer := w.findProcess(node)
			if p.ctx.Err() != nil || peer.ctx.Err() != nil {
				return nil, errors.New("connection refused")
			}
			return peer.Answer(ctx, name, request)
		},
	})

	w.locked(func() { w.nodes[name] = p })
	w.changed.Set(0)
	w.wg.Go(func() { p.Run(p.ctx) })
	w.wg.Go(func() {
		if backoff.Sleep(p.ctx, joinTime) {
			w.locked(func() { p.isMember = true })
		}
	})
}

func (w *world) findProcess(name string) (p *process) {
	w.locked(func() { p = w.nodes[name] })
	return p
}

func (w *world) listLiving() (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.nodes)), func(name string) bool { return w.nodes[name].ctx.Err() != nil })
}

// kill ends a process, after which it can neither write nor send. Its supervisor restarts it.
func (w *world) kill(p *process) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.ctx.Err() != nil {
		return
	}

	disk := vfs.NewMem()
	if content, err := atomicfile.Read(p.disk, "quarantine.json"); err == nil && !w.wipes {
		_ = atomicfile.Write(disk, "quarantine.json", content) // memory has no faults
	}
	p.end()
	w.deaths = append(w.deaths, time.Now())

	w.wg.Go(func() {
		backoff.Sleep(w.ctx, detectionTime)
		w.locked(func() {
			p.isMember = false
			if len(w.nodes) > 1 {
				w.lastDeath = time.Now()
			}
		})
		w.changed.Set(0)

		if backoff.Sleep(w.ctx, w.restarts(p.crashes+1)) {
			w.start(p.name, disk, p.crashes+1)
		}
	})
}

func (w *world) findOwner(t *target) (owner *process) {
	w.mu.Lock()
	defer w.mu.Unlock()

	var highest uint64
	for name, p := range w.nodes {
		if weight := xxhash.Sum64String(fmt.Sprint(name, t.Key)); p.isMember && weight >= highest {
			highest, owner = weight, p
		}
	}
	return owner
}

// addTarget adds a target. One in ten of the harmless ones has a large page.
func (w *world) addTarget(isDeadly bool) *target {
	t := &target{isDeadly: isDeadly, readTime: 5 * time.Millisecond}
	w.locked(func() {
		t.Target = Target{Key: w.random.Uint64(), Name: fmt.Sprint("target-", len(w.targets)), Interval: interval}
		if isDeadly || len(w.targets)%10 == 0 {
			t.readTime = 300 * time.Millisecond
		}
		w.targets = append(w.targets, t)
	})

	phase := w.drawDuration(interval).Truncate(250 * time.Millisecond)
	w.wg.Go(func() {
		for slot := time.Now().Add(phase); backoff.Sleep(w.ctx, time.Until(slot)); slot = slot.Add(interval) {
			// As after a real crash, the next owner repeats the slot.
			for !w.scrape(t, slot) && time.Since(slot) < interval-time.Second && w.ctx.Err() == nil {
				time.Sleep(250 * time.Millisecond)
			}
		}
	})
	return t
}

// scrape reports whether the owner has survived the slot.
func (w *world) scrape(t *target, slot time.Time) bool {
	p := w.findOwner(t)
	if p == nil || p.ctx.Err() != nil {
		return false
	}

	var watch *Watch
	if isNew := t.reader != p; p.IsActive(isNew) {
		var err error
		if watch, err = p.Check(t.Target, isNew); err == nil {
			err = watch.Begin(p.ctx)
		}
		if err != nil && p.ctx.Err() == nil {
			w.locked(func() { t.skipped++ })
			return true
		}
	}

	time.Sleep(t.readTime)
	var isDeadly bool
	w.locked(func() { isDeadly = t.isDeadly })
	if isDeadly {
		w.kill(p)
	}
	if p.ctx.Err() != nil {
		return false
	}

	watch.End()
	t.reader = p
	w.locked(func() { t.scraped = append(t.scraped, slot) })
	return true
}

func (w *world) countDeaths() (n int) {
	w.locked(func() { n = len(w.deaths) })
	return n
}

// measureShare returns the part of the harmless targets' slots in a period that were scraped.
func (w *world) measureShare(from time.Time, period time.Duration) float64 {
	w.mu.Lock()
	defer w.mu.Unlock()

	var slots, scraped int
	for _, t := range w.targets[:60] {
		slots += int(period / interval)
		for _, slot := range t.scraped {
			if !slot.Before(from) && slot.Before(from.Add(period)) {
				scraped++
			}
		}
	}
	return float64(scraped) / float64(slots)
}

// findMostSkips returns the most scrapes that a harmless target has missed because of the quarantine.
func (w *world) findMostSkips() (most int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.targets[:60] {
		most = max(most, t.skipped)
	}
	return most
}

func (w *world) describeConditions() (text string) {
	for _, name := range w.listLiving() {
		for _, c := range w.findProcess(name).Conditions() {
			text += fmt.Sprintf("%s: %s %s\n", name, c.Code, c.Endpoint)
		}
	}
	return text
}
