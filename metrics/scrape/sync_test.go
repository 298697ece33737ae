package scrape

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// makeRandomTarget returns one of few targets, so that some are duplicates. One in ten is invalid.
func makeRandomTarget(random *rand.Rand) telemetry.Target {
	return labels.FromStrings("__address__", fmt.Sprintf("h%d:80", random.IntN(8)), "__meta_n", fmt.Sprint(random.IntN(2)),
		"__scrape_interval__", append(slices.Repeat([]string{"1m", "2m", "3m"}, 3), "soon")[random.IntN(10)])
}

// describePool returns the status of a pool's targets.
func describePool(p *Pool) []any {
	targetSummary := p.TargetSummary()
	leftOut, n, _ := p.LeftOut()
	return []any{p.Targets(), targetSummary.Count, targetSummary.Digest, targetSummary.Interval, leftOut, n, p.Origins(func(owner.Key) bool { return true })}
}

func TestChangedPoolEqualsANewOne(t *testing.T) {
	for seed := range uint64(40) {
		random, cfg := rand.New(rand.NewPCG(seed, 1)), defaultConfig()
		cfg.FinalKeys = seed%2 == 0
		changed := poolWith(t, cfg)
		var found []telemetry.Target
		for step := range 40 {
			found = slices.DeleteFunc(slices.Clone(found), func(telemetry.Target) bool { return random.IntN(8) == 0 })
			for range random.IntN(4) {
				found = slices.Insert(found, random.IntN(len(found)+1), makeRandomTarget(random))
			}
			foreign := make([]owner.Key, len(found))
			for i := range foreign {
				foreign[i] = owner.Key(random.IntN(20) / 19)
			}
			if random.IntN(10) == 0 {
				cfg.JobName = fmt.Sprint("job", step)
				if err := changed.Update(cfg); err != nil {
					t.Fatal(err)
				}
			}
			changed.SetMixed(found, foreign)
			fresh := poolWith(t, cfg)
			fresh.SetMixed(found, foreign)
			if diff := cmp.Diff(describePool(fresh), describePool(changed), cmp.Comparer(labels.Equal)); diff != "" {
				t.Fatalf("seed %d, step %d: %s", seed, step, diff)
			}
			for _, e := range changed.inventory.list.entries {
				if random.IntN(6) == 0 {
					changed.activateLocked(e.key)
				}
			}
		}
	}
}

func TestReaderKeepsItsListWhileTargetsChange(t *testing.T) {
	p := poolWith(t, defaultConfig())
	p.SetTargets(makeTargets("a:80", "b:80", "c:80"))
	want, i := p.Targets(), 0
	for got := range p.Summaries {
		if got.Key != want[i].Key {
			t.Errorf("target %d has changed", i)
		}
		p.SetTargets(makeTargets("x:80", "y:80", fmt.Sprint("z:", 80+i)))
		i++
	}
}

// poolWith returns a pool that does not run.
func poolWith(t *testing.T, cfg Config) *Pool {
	t.Helper()
	p, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.commons.removePool(p) })
	return p
}

func TestAChangeExaminesOnlyTheNewTargets(t *testing.T) {
	examined, cfg := 0, defaultConfig()
	cfg.Here = func(telemetry.Target) bool {
		examined++
		return false
	}
	p := poolWith(t, cfg)
	p.SetTargets(makeTargets("a:80", "b:80", "c:80", "d:80"))
	p.SetTargets(makeTargets("d:80", "a:80", "e:80", "c:80"))
	if examined != 5 {
		t.Errorf("%d targets were examined, want 5", examined)
	}
	if !sameSeries(cfg, cfg) {
		t.Error("an equal configuration resolves all series again")
	}
}

func TestPoolKeepsStateOnlyForItsOwnTargets(t *testing.T) {
	runCluster(t, 30, func(c *testCluster) {
		check := func() {
			t.Helper()
			p := c.node("a").pool
			_, active := p.takeSnapshot()
			summaries := slices.Collect(p.Summaries)
			for i, full := range p.Targets() {
				_, isActive := active[full.Key]
				if isOwned := c.nextOwner(c.hosts[i]) == "a"; isActive != isOwned {
					t.Errorf("%s: active %t, owned %t", full.URL, isActive, isOwned)
				}
				if !isActive {
					full.Job = ""
					full.URL = ""
					full.Labels = labels.EmptyLabels()
				}
				if full != summaries[i] || isActive != (full.Health == status.Up) {
					t.Errorf("got the summary %v, want %v", summaries[i], full)
				}
			}
		}
		check()
		c.join("d")
		c.advance(2*keepActive + time.Minute)
		check()
		from := time.Now()
		c.leave("d")
		c.advance(3 * interval)
		c.expectEverySlotOnce(from, time.Now().Add(-interval))
		c.expectNoMarkers()
	})
}
