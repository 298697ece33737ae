package remotewrite

import (
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

func TestOnlyNewSeriesAreGrowth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		defer r.close()

		resolve := func(metric string, from, to int) (handles []telemetry.Handle) {
			for i := from; i < to; i++ {
				handles = append(handles, r.Resolve(labels.FromStrings("__name__", metric, "id", fmt.Sprint(i)), nil))
			}
			return handles
		}
		send := func(source telemetry.Source, handles []telemetry.Handle, v float64) {
			b := telemetry.Batch{Epoch: r.Epoch(), Source: source}
			for _, h := range handles {
				b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: time.Now().UnixMilli(), V: v})
			}
			if err := r.Append(&b); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		check := func(after string, want volume.Amount) {
			t.Helper()
			b, _ := volume.NewBuilder(volume.Query{})
			r.AddVolume(b)
			if got := b.BuildPart().Tables[0].Total; got != want {
				t.Errorf("after %s: got %+v, want %+v", after, got, want)
			}
		}

		held := resolve("a", 0, 10)
		send(telemetry.FromFirstScrape, held, 1)
		send(telemetry.FromFirstScrape, held, 1)
		check("a start", volume.Amount{Count: 10})

		held = append(held, resolve("a", 10, 15)...)
		send(telemetry.FromScrape, held, 1)
		check("growth", volume.Amount{Count: 15, Added: 5})

		r.Release(held)
		check("a move to another node", volume.Amount{Added: 5})

		r.Release(resolve("a", 0, 15))
		check("a scrape that fails", volume.Amount{Added: 5})

		held = resolve("a", 0, 15)
		check("a scrape that waits for the previous owner", volume.Amount{Count: 15, Added: 5})
		send(telemetry.FromFirstScrape, held, 1)
		check("a move back", volume.Amount{Count: 15, Added: 5})

		send(telemetry.FromScrape, held, math.Float64frombits(value.StaleNaN))
		r.Release(held)
		check("the end", volume.Amount{Added: 5, Ended: 15})

		send(telemetry.FromOther, resolve("b", 0, 10), 1)
		send(telemetry.FromOther, resolve("b", 10, 12), 1)
		check("two requests", volume.Amount{Count: 12, Added: 7, Ended: 15})

		time.Sleep(2 * time.Minute)
		send(telemetry.FromOther, resolve("c", 0, 3), 1)
		check("a new metric", volume.Amount{Count: 15, Added: 10, Ended: 15})

		held = resolve("d", 0, 5)
		send(telemetry.FromFirstScrape, held, 1)
		endpoints := r.state.Load().endpoints
		r.setEndpoints(r.state.Load().current.external, append(endpoints, endpoints[0]))
		send(telemetry.FromScrape, resolve("d", 0, 5), 1)
		r.Release(held)
		check("another endpoint", volume.Amount{Count: 20, Added: 10, Ended: 15})
	})
}
