package exportercore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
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
