package pipeline

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestRenamedComponentStaysInTheSignals(t *testing.T) {
	const config = `test.sink "v%d" { }`

	synctest.Test(t, func(t *testing.T) {
		p, stop := startPipeline(t, newTestConfig(newRecorder(), nil), fmt.Sprintf(config, 0))
		defer stop()

		// Each version drops a line per second, and is renamed before its ledger has recorded them.
		for version := range 4 {
			time.Sleep(time.Second)
			for _, ledger := range p.store.listLedgers("") {
				ledger.Add(accounting.Entry{Unit: accounting.Lines, Dropped: 15, Held: 1})
			}
			if err := p.Load(mainSource(fmt.Sprintf(config, version+1))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(accounting.ShortInterval - time.Second)
		}

		q := accounting.Query{End: time.Now(), WithIntervals: true}
		lines := accounting.SumSignals(p.ListBalances(q), q.End, p.IsRelay)[0]
		if lines.Counts.Dropped != 60 || lines.Queued != 0 {
			t.Errorf("counts %+v, %d queued", lines.Counts, lines.Queued)
		}
		for _, point := range lines.History[len(lines.History)-4:] {
			if point.Dropped != 1 {
				t.Errorf("got %+v", point)
			}
		}

		if listed := p.ListBalances(accounting.Query{}); len(listed)+len(p.store.removed) > 0 {
			t.Errorf("%d removed components are listed, and %d are in memory", len(listed), len(p.store.removed))
		}
	})
}
