package scrapecache

import (
	"math"
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestGrowthMeterChargesOnlyNetGrowth(t *testing.T) {
	f := func(pageBytes, lines, wantLines int) {
		t.Helper()
		g := growthMeter{page: make([]byte, pageBytes)}
		g.setBaseline(&Cache{entries: make([]entry, 10), pageBytes: 100})
		for range 2 { // the second pass is free
			g.discardPass()
			for range 5 {
				g.addLine(0, telemetry.Dropped)
			}
			if err := g.chargeBudget(lines, math.MaxInt); err != nil || g.charged != wantLines*lineBytes {
				t.Errorf("charged %d bytes, %v; want %d", g.charged, err, wantLines*lineBytes)
			}
		}
	}
	f(100, 10, 0)
	f(110, 12, 2)
	f(200, 10, 5)
}
