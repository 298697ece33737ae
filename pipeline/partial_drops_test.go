package pipeline

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestDropOfAllTargetsIsReportedOnlyForCompleteLists(t *testing.T) {
	const config = `
		test.discover "pods" {
			clustering { enabled = %t }
		}
		test.map "keep" { targets = test.discover.pods.targets }
		test.scrape "pods" {
			targets = test.map.keep.output
			clustering { enabled = true }
		}`
	f := func(isShared bool, want int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			p, stop := startPipeline(t, newTestConfig(newRecorder(), nil), fmt.Sprintf(config, isShared))
			defer stop()

			for _, ledger := range p.store.listLedgers("test.map.keep") {
				ledger.SetNotice(accounting.Finding{Kind: accounting.DropsAll, Unit: accounting.Targets}, time.Minute)
			}
			if got := p.Diagnose(); len(got) != want {
				t.Errorf("with shared discovery %t: got %+v, want %d findings", isShared, got, want)
			}
		})
	}
	f(false, 1)
	f(true, 0)
}
