package remotewrite

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// Up to half the series of each target are rejected, at random, by a receiver that then stores none of
// the request. It also has outages, and the process is killed about twice a minute.
func TestDenseRejectionsWithOutagesAndKillsLoseNoSamples(t *testing.T) {
	testenv.RequireLong(t)

	for seed := range cmp.Or(*soakSeeds, 10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if missing := runDenseHistory(t, seed); len(missing) > 0 {
					t.Errorf("%d samples are missing, the first is %+v", len(missing), missing[0])
				}
			})
		})
	}
}

func runDenseHistory(t *testing.T, seed uint64) (missing []receivers.Sample) {
	const length = 10 * time.Minute

	rnd := rand.New(rand.NewPCG(seed, 1))
	model := receivers.New(receivers.Config{Kind: receivers.Prometheus})
	for range 12 {
		model.Reject(drawRejection(rnd, length))
	}

	h := &history{t: t, model: model, disk: vfs.NewMem(), edit: func(c *Config) { c.Endpoints[0].Queue.MaxSamples = 1500 }}
	h.start()

	for _, step := range receivers.Script(seed, length) {
		model.SetFault(step.Fault)
		for end := time.Now().Add(step.For); time.Now().Before(end); {
			h.scrapeLargeTargets()
			if rnd.IntN(30) == 0 {
				h.kill()
				h.start()
			}
		}
	}

	model.SetFault(receivers.Fault{})
	time.Sleep(2 * time.Minute)
	h.rig.close()
	return model.Missing()
}

// drawRejection returns a rejection of up to a fifth of the series, for up to a third of length.
func drawRejection(rnd *rand.Rand, length time.Duration) receivers.Rejection {
	salt := rnd.Uint64() | 1
	percent := 1 + rnd.Uint64N(20)
	from := time.Now().Add(time.Duration(rnd.Int64N(int64(length * 2 / 3))))

	return receivers.Rejection{
		Series:   func(s string) bool { return (xxhash.Sum64String(s)*salt>>32)%100 < percent },
		Cause:    []receivers.Cause{receivers.OutOfOrder, receivers.Duplicate}[rnd.IntN(2)],
		From:     from,
		Until:    from.Add(length/6 + time.Duration(rnd.Int64N(int64(length/6)))),
		Recovery: receivers.Prometheus.FindRecovery(1),
	}
}

// scrapeLargeTargets scrapes three targets with 250 series each, which takes one second.
func (h *history) scrapeLargeTargets() {
	const targets = 3

	for target := range uint64(targets) {
		b := telemetry.Batch{Key: target, Epoch: h.rig.Epoch()}
		for i := range 250 {
			series := labels.FromStrings("__name__", "m", "instance", fmt.Sprint(target), "n", fmt.Sprint(i))
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h.rig.Resolve(series, nil), T: time.Now().UnixMilli()})
		}

		if err := h.rig.Append(&b); err != nil {
			h.t.Fatal(err)
		}
		time.Sleep(time.Second / targets)
	}
}
