package aggregate

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// checkNotes waits until the notes of a node are due. An empty want stands for no note.
func (f *fleet) checkNotes(n *testNode, want string) {
	f.t.Helper()
	f.wait(3 * testInterval)

	got := strings.Join(n.DescribeIneffectiveRules(), "; ")
	if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
		f.t.Errorf("the notes are %q; want %q", got, want)
	}
}

func TestRuleWithMisspeltLabelIsNoted(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.rules[0].Without = []string{"pod", "podname", "node"}
		a := f.startAlone()
		f.checkNotes(a, "")

		f.add(a, "g/x", 1)
		f.checkNotes(a, "rule 1 finds no label podname or node on at least one node")

		corrected := newRule("g", aggregation.Sum)
		corrected.Without = []string{"pod"}
		a.Update(f.settings(corrected))
		f.add(a, "g/x", 1)
		f.checkNotes(a, "")
	})
}

func TestRuleThatMatchesOnlyGaugesIsNoted(t *testing.T) {
	f := func(addTaken func(*fleet, *testNode)) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			a := f.startAlone()
			f.add(a, "heap/x", 1)
			if notes := a.DescribeIneffectiveRules(); len(notes) > 0 {
				t.Errorf("the first series causes the notes %q", notes)
			}
			f.checkNotes(a, "rule 2 matches no counter")

			addTaken(f, a)
			f.checkNotes(a, "")
		})
	}

	f(func(f *fleet, a *testNode) { f.add(a, "requests_total/x", 1) })
	f(func(f *fleet, a *testNode) {
		sample := telemetry.HistogramSample{Handle: a.resolve("native/x"), T: time.Now().UnixMilli(), FH: &histogram.FloatHistogram{}}
		f.appendBatch(a, telemetry.Batch{Histograms: []telemetry.HistogramSample{sample}})
	})
}

func TestRuleThatAddsUpReplicasIsNoted(t *testing.T) {
	f := func(function aggregation.Function, want string) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			f.rules[0].Without = []string{"prometheus_replica"}
			f.rules[0].Function = function
			a := f.startAlone()
			a.Resolve(labels.FromStrings("__name__", "g", "prometheus_replica", "0"), nil)
			f.checkNotes(a, want)
		})
	}

	f(aggregation.Counter, "rule 1 removes prometheus_replica")
	f(aggregation.Max, "")
}
