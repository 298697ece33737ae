package sim

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// seedOptions selects the seeds that the property tests play.
type seedOptions struct {
	count  int    // SIM_N; 0: each test's default
	only   uint64 // SIM_SEED
	single bool   // SIM_SEED is set
}

// options is set by TestMain.
var options seedOptions

func TestMain(m *testing.M) {
	var err error
	if options, err = parseSeedOptions(os.Getenv("SIM_N"), os.Getenv("SIM_SEED")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	debug.SetGCPercent(400) // worlds are short-lived
	m.Run()
}

// parseSeedOptions parses the values of SIM_N and SIM_SEED. An empty value is unset.
func parseSeedOptions(count, seed string) (o seedOptions, err error) {
	if count != "" {
		if o.count, err = strconv.Atoi(count); err != nil || o.count < 1 {
			return o, fmt.Errorf("SIM_N is %q; want a positive integer", count)
		}
	}
	o.single = seed != ""
	if o.single {
		if o.only, err = strconv.ParseUint(seed, 10, 64); err != nil {
			return o, fmt.Errorf("SIM_SEED is %q; want an unsigned integer", seed)
		}
	}
	return o, nil
}

// A budget is the number of seeds of one property test.
type budget struct {
	seeds   int // without SIM_N; a tenth of them with -short
	divisor int // of SIM_N; above 1 for expensive tests, so that SIM_N=2000 takes less than an hour in all
}

// listSeeds returns the seeds of a test: 1 to n, then the regression seeds above n.
func (o seedOptions) listSeeds(b budget, short bool, regressions []uint64) []uint64 {
	n := b.seeds
	switch {
	case o.single:
		return []uint64{o.only}
	case o.count > 0:
		n = (o.count-1)/b.divisor + 1
	case short:
		n = (n + 9) / 10
	}
	var seeds []uint64
	for seed := range uint64(n) {
		seeds = append(seeds, seed+1)
	}
	for _, seed := range regressions {
		if !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// forEachSeed calls play with n seeds, SIM_N seeds, or only SIM_SEED; play returns an error text,
// or "". The regression seeds have failed before and are played in every run without SIM_SEED.
func forEachSeed(t *testing.T, n int, play func(seed uint64) string, regressions ...uint64) {
	t.Helper()
	playSeeds(t, budget{seeds: n, divisor: 1}, play, regressions...)
}

// playSeeds is like forEachSeed for an expensive test, which plays only a part of SIM_N.
func playSeeds(t *testing.T, b budget, play func(seed uint64) string, regressions ...uint64) {
	t.Helper()
	t.Parallel()
	for _, seed := range options.listSeeds(b, testenv.IsShort(t), regressions) {
		if failure := play(seed); failure != "" {
			t.Errorf("seed %d: %s", seed, failure)
		}
	}
}

func TestSeedsFollowTheEnvironment(t *testing.T) {
	f := func(count, seed string, short bool, want string) {
		t.Helper()
		o, err := parseSeedOptions(count, seed)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(o.listSeeds(budget{seeds: 3, divisor: 2}, short, []uint64{2, 1981}))
		}
		if got != want {
			t.Errorf("SIM_N=%q SIM_SEED=%q, short %t: got %s, want %s", count, seed, short, got, want)
		}
	}
	f("", "", false, "[1 2 3 1981]")
	f("", "", true, "[1 2 1981]")
	f("7", "", true, "[1 2 3 4 1981]")
	f("7", "0", false, "[0]")
	f("2k", "", false, `SIM_N is "2k"; want a positive integer`)
	f("0", "", false, `SIM_N is "0"; want a positive integer`)
	f("", "-1", false, `SIM_SEED is "-1"; want an unsigned integer`)
}

// healthyConfig returns a network on which planned changes must be lossless.
func healthyConfig(seed uint64) Config {
	return Config{
		Seed: seed, Delay: 200 * time.Millisecond, Loss: 0.01, Skew: 50 * time.Millisecond,
		Keys: 60, Interval: 5 * time.Second,
	}
}

// startCluster starts n nodes and returns when they are settled.
func (w *World) startCluster(n int) (settled time.Duration) {
	for i := range n {
		w.Start(nodeName(i))
		w.Run(time.Second)
	}
	w.Run(15 * time.Second)
	return w.Now()
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i) }

// checkExactlyOnce returns an error text unless the nodes agree, and every slot between from and
// the last interval was served exactly once.
func (w *World) checkExactlyOnce(from time.Duration) string {
	if got := w.Tally(from, w.Now()-w.cfg.Interval); got.Missed+got.Doubled > 0 || got.Slots == 0 {
		return got.String()
	}
	return w.checkAgreement()
}

func (w *World) checkAgreement() string {
	if w.Agreed() {
		return ""
	}
	return "no agreement: " + w.describeStages()
}

// checkCrashBounds returns an error text if the nodes disagree, a missed or duplicated slot is
// unexplained, or a gap exceeds the interval plus extraGap.
func (w *World) checkCrashBounds(from, extraGap time.Duration) string {
	end := w.Now() - w.cfg.Interval
	if failure := w.FindUnexplainedSlot(from, end); failure != "" {
		return failure
	}
	if got := w.Tally(from, end); got.Hole > w.cfg.Interval+extraGap+2*w.cfg.Skew {
		return got.String()
	}
	return w.checkAgreement()
}
