package fleetcmd

import (
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestFailedScrapesAreErrorsAndNoLoss(t *testing.T) {
	const lostColumn, errorsColumn = 6, 8
	f := func(unit accounting.Unit, wantLost, wantErrors string) {
		t.Helper()
		row := accountRow("c", accounting.Account{Unit: unit, Rates: accounting.Rates{Failed: 2}}, "")
		if row[lostColumn].text != wantLost || row[errorsColumn].text != wantErrors {
			t.Errorf("%s: got %v", unit, row)
		}
	}
	f(accounting.Scrapes, "0", "2")
	f(accounting.Samples, "2", "0")
}
