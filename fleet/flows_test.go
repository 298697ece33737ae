package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
)

// newFlow returns the flow of a node whose usual input and output are 100 lines a second.
func newFlow(role accounting.Role, in, out float64) accounting.Flow {
	newLevel := func(rate float64) accounting.Level {
		l := accounting.Level{Usual: 100, Rate: rate}
		if accounting.HasCollapsed(l.Usual, rate) || accounting.HasMultiplied(l.Usual, rate) {
			l.Since = time.Unix(1, 0)
		}
		return l
	}
	return accounting.Flow{Component: string(role), Role: role, Unit: accounting.Lines, In: newLevel(in), Out: newLevel(out)}
}

func TestChangeIsReportedWhereItArises(t *testing.T) {
	hasMoved := false
	f := func(want string, all ...accounting.Flow) {
		t.Helper()
		var got []string
		for _, c := range findUnusualFlows(all, func(FlowChange) bool { return hasMoved }) {
			got = append(got, c.Component+": "+c.Describe())
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	source := func(rate float64) accounting.Flow { return newFlow(accounting.RoleSource, rate, rate) }
	filter := func(in, out float64) accounting.Flow { return newFlow(accounting.RoleProcessor, in, out) }
	writer := func(rate float64) accounting.Flow { return newFlow(accounting.RoleWriter, rate, rate) }
	burst := source(900)
	burst.In.Since = time.Time{}

	f("", source(30), writer(30))
	f("", source(0), source(200))   // the work has moved
	f("", source(100), writer(900)) // there is a new source
	f("", burst)
	f("source: its input has fallen from 200 to 0 lines/s", source(0), source(0), filter(0, 0), writer(0))
	f("source: its input has risen from 100 to 2,000 lines/s", source(2000), writer(2000))
	f("processor: its output has fallen from 100 to 0.5 lines/s", source(100), filter(100, 0.5), writer(0.5))
	f("writer: its input has fallen from 100 to 0 lines/s", source(100), writer(0))

	hasMoved = true
	f("", source(2000), source(100))
	f("source: its input has risen from 200 to 4,000 lines/s", source(2000), source(2000))
}
