package accounting

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestIrregularItemsAreNeverExpected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		l.SetIrregular(true)
		simulateLines(l, 5*time.Minute)
		l.ExpectItems(time.Now())
		simulateSilence(l, time.Minute)

		if got := formatFindings(l.Diagnose("a", time.Now())); got != "" {
			t.Errorf("the findings are %q", got)
		}
		if f := l.ListFlows("a", time.Time{})[0]; !f.IsIrregular || f.In.Usual > 0 || !f.In.Since.IsZero() {
			t.Errorf("the flow is %+v", f)
		}
	})
}
