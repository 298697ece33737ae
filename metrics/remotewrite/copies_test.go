package remotewrite

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// saveCopy saves a batch with the sample n of the first series.
func saveCopy(s telemetry.Sink, n int) (discard func()) {
	b := &telemetry.Batch{Samples: []telemetry.Sample{{Handle: s.Resolve(seriesLabels(0), nil), T: int64(n), V: float64(n)}}}
	return telemetry.SaveCopy(s, b)
}

// deliverFrom runs a process on a disk, and returns the times of the samples that it delivers.
func (r *rig) deliverFrom(disk *vfs.Mem) []int64 {
	next := newRig(r.t, func(c *Config) { c.FS, c.Endpoints[0].Message = disk, r.cfg.Endpoints[0].Message })
	time.Sleep(10 * time.Second)
	next.close()
	return timesBySeries(next.rcv.points())[seriesLabels(0).String()]
}

func TestSavedCopiesAreDeliveredOnlyAfterAKill(t *testing.T) {
	f := func(name string, act func(*rig, telemetry.Sink), want ...int64) {
		for _, message := range []string{Message1, Message2} {
			t.Run(name+"/"+message, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newRig(t, func(c *Config) {
						c.Drain = 0
						c.Endpoints[0].Message = message
						c.Endpoints[0].Queue.MinLanes = 3
					})
					g.rcv.setHandler(respondWith(503))
					g.appendSamples(2, 0, 0)
					act(g, telemetry.Fanout([]telemetry.Sink{sinktest.NewRecorder(), g.Writer}))
					synctest.Sleep(commitAfter)
					disk := g.disk.Crash()
					g.close()
					if got := g.deliverFrom(disk); !slices.Equal(got, want) {
						t.Errorf("the samples %v have arrived; want %v", got, want)
					}
					if got := g.deliverFrom(disk); len(got) > 0 {
						t.Errorf("the third process delivers %v", got)
					}
				})
			})
		}
	}
	f("held", func(_ *rig, s telemetry.Sink) {
		saveCopy(s, 1)
		time.Sleep(time.Second)
		saveCopy(s, 2)
	}, 0, 1, 2)
	f("released", func(g *rig, s telemetry.Sink) {
		discard := saveCopy(s, 1)
		time.Sleep(time.Second)
		g.appendSamples(2, 1, 0)
		discard()
		g.appendSamples(2, 2, 0)
	}, 0, 1, 2)
	f("discarded", func(_ *rig, s telemetry.Sink) {
		discard := saveCopy(s, 1)
		saveCopy(s, 2)
		time.Sleep(time.Second)
		discard()
	}, 0, 2)
}

func TestSavedCopyIsNeitherSentNorCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) { c.Endpoints[0].Exemplars = false })
		defer g.close()
		b := newMixedBatch(g.Resolve(seriesLabels(0), nil))
		defer g.SaveCopy(&b)()
		time.Sleep(time.Minute)
		if n, skipped := len(g.rcv.points()), readCounter(g.endpoint().metrics.skippedExemplars); n > 0 || skipped > 0 || g.Status()[0].Backlog > 0 {
			t.Errorf("%d samples have arrived, %v exemplars count as skipped, and the status is %+v", n, skipped, g.Status()[0])
		}
	})
}
