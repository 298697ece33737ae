package aggregate

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestTenantsAreNeverCombined(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.startAlone()
		for round := range 3 {
			var b telemetry.Batch
			for tenant, step := range map[string]int{"x": 1, "y": 100} {
				for _, pod := range []string{"1", "2"} {
					h := a.Resolve(labels.FromStrings("__name__", "c_total", telemetry.TenantLabel, tenant, "job", "shop", "pod", pod), nil)
					b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: time.Now().UnixMilli(), V: float64(step * round)})
				}
			}
			f.appendBatch(a, b)
			f.wait(testInterval)
		}

		totals := map[string]float64{}
		for _, p := range f.out.Points() {
			_, rest, _ := strings.Cut(p.Series, telemetry.TenantLabel+`="`)
			tenant, _, _ := strings.Cut(rest, `"`)
			totals[tenant] = p.V
		}
		if want := map[string]float64{"x": 4, "y": 400}; !maps.Equal(totals, want) {
			t.Errorf("the totals are %v; want %v", totals, want)
		}
	})
}
