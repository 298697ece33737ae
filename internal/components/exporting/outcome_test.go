package exporting

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/internal/testkit/conditiontest"
)

func TestErrorsAreReportedAtTheDefaultInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o outcome
		ledger := accounting.NewLedger()
		f := func(logged string, want ...string) {
			t.Helper()
			time.Sleep(time.Minute)
			o.logged = logged
			o.commit(ledger)
			conditiontest.Check(t, ledger.Conditions(), want...)
		}

		f("denied")
		f("denied", "input-unreadable some metrics: denied")
		f("")
		f("denied")
	})
}
