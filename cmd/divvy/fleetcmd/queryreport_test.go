package fleetcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/queries"
)

func TestLongQueryReportListsOnlyFailures(t *testing.T) {
	checks := slices.Repeat([]plan.QueryCheck{{Change: "rule", Verdict: queries.Safe}}, 300)
	checks[7].Verdict = queries.NotUsed
	checks[200].Verdict = queries.Breaks

	var out strings.Builder
	showQueryReport(printer{w: &out}, plan.QueryReport{Checks: checks})

	const want = "Queries:\n  rule: breaks\n  299 changes without findings: 298 safe, 1 not used"
	if !strings.Contains(out.String(), want) {
		t.Errorf("got %s", &out)
	}
}
