package instrument

import (
	"errors"
	"testing"

	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
)

func TestLoggedFaultsOfLibrariesReachTheLedger(t *testing.T) {
	ledger := accounting.NewLedger()
	log := zap.New(newFaultRecorder(ledger))
	cause := zap.Error(errors.New("denied"))
	f := func(scraper string, want ...string) {
		t.Helper()
		log.With(zap.String("scraper", scraper)).Error(scrapeFailed, cause)
		conditiontest.Check(t, ledger.Conditions(), want...)
	}
	f("process")
	f("process")
	f("disk")
	f("disk", "input-invalid scraper disk: denied")

	log.With(zap.String("operator_id", "json")).Error(operatorFailed, cause, zap.String("action", "drop"))
	log.With(zap.String("operator_id", "input")).Error(operatorFailed, cause)
	if got := ledger.ListFailing(); len(got) != 1 || got[0].Step != "operator json" || got[0].Errors != 1 {
		t.Errorf("got %+v, want one error of the parser", got)
	}
}
