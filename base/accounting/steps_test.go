package accounting

import (
	"testing"

	"github.com/prometheus/prometheus/model/relabel"
)

func TestDropIsExplicitOnlyWithoutWildcards(t *testing.T) {
	f := func(action relabel.Action, regex string, want bool) {
		t.Helper()
		l := NewLedger()
		steps := l.SetRules(Samples, []*relabel.Config{{Action: action, Regex: relabel.MustNewRegexp(regex)}})
		steps.AddDropped(0, 1)
		if got := l.describeDropLocked("r", steps.total).IsExplicit; got != want {
			t.Errorf("%s %s: got %t", action, regex, got)
		}
	}

	f(relabel.Drop, "logins_total", true)
	f(relabel.Drop, "(latency_bucket|latency_sum);api", true)
	f(relabel.Drop, "http_.*", false)
	f(relabel.Drop, "debug|", false)
	f(relabel.Keep, "up", false)
}
