package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestFailingTenantsAreOneProblem(t *testing.T) {
	start := time.Now()
	failing := &status.FailingTenants{Count: 4, Since: start, First: []status.TenantFailure{
		{Name: "x", Err: "500 Internal Server Error: no"},
		{Name: "", Err: "429 Too Many Requests"},
	}}

	for name, e := range map[string]status.Endpoint{
		"own queue":  {Backlog: 9, Err: "401 Unauthorized", FailingSince: start.Add(50 * time.Second)},
		"side queue": {Apart: 9},
	} {
		e.Component = "prometheus.remote_write.main"
		e.Lag = time.Minute
		e.FailingTenants = failing

		r := NewObserver(Config{})
		f := Status{At: start.Add(time.Minute)}
		for _, node := range []string{"a", "b"} {
			n := Node{Name: node, Queues: []status.Endpoint{e}}
			r.addProblems(&n, f.At)
			f.Nodes = append(f.Nodes, n)
		}

		problems := listProblems(&f)
		if len(problems) != 1 {
			t.Fatalf("%s: the problems are %+v", name, problems)
		}

		const summary = "4 tenants fail: "
		const others = "; others are delivered"
		const list = `"x" (500 Internal Server Error: no), the default tenant (429 Too Many Requests) and 2 more`
		p := problems[0]
		if !strings.HasSuffix(p.Text, summary+list+others) || p.Cause != summary+`"x" (HTTP 500), the default tenant (HTTP 429) and 2 more`+others {
			t.Errorf("%s: the text is %q, and the cause %q", name, p.Text, p.Cause)
		}
		if !p.Since.Equal(start) || p.Runbook != runbookTenantsFail {
			t.Errorf("%s: the problem is %+v", name, p)
		}
		if backlogs := mergeBacklogs(f.Nodes); len(backlogs) != 0 {
			t.Errorf("%s: the backlogs are %+v", name, backlogs)
		}
	}
}
