package aggregate

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestOnlyOneSideOfASplitWritesGauges(t *testing.T) {
	f := func(isMinority bool, want string) {
		t.Helper()
		runFleet(t, func(_ *testing.T, f *fleet) {
			a := f.startAlone()
			f.addEach(a, "g/x", 1, 1)

			now := time.Now()
			cutOff := owner.CutOff{From: now, Until: now.Add(3 * testInterval), IsMinority: isMinority}
			a.view.Set(a.view.Load().WithCutOff(cutOff))
			f.addEach(a, "g/x", 2, stale, 3, 3, 3)
			f.check("g", want)
		})
	}

	f(false, "aggregated: 1 2 stale 3")
	f(true, "aggregated: 1 3")
}
