package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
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

// newTenantFailures returns an endpoint on which the tenants fail with the status.
func newTenantFailures(code int, tenants ...string) status.Endpoint {
	var list []status.TenantFailure
	for _, name := range tenants {
		list = append(list, status.TenantFailure{Name: name, Failure: condition.Failure{Status: code}})
	}
	return status.Endpoint{Component: "w", URL: "U", FailingTenants: status.NewFailingTenants(list)}
}

func TestFailingTenantsOfAllNodesAreNamed(t *testing.T) {
	f := func(want string, endpoints ...status.Endpoint) {
		t.Helper()
		var nodes []Node
		for _, e := range endpoints {
			nodes = append(nodes, Node{Queues: []status.Endpoint{e}})
		}
		if got := formatRows(judgeNodes(nodes...).Problems); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}

	f(`delayed [a b c] 3 tenants fail: "bank" (HTTP 429), "mail", "shop" (HTTP 401); others are delivered`,
		newTenantFailures(401, "shop"), newTenantFailures(429, "bank"), newTenantFailures(401, "mail", "shop"))

	failing := time.Now().Add(-time.Minute)
	rejecting := newTenantFailures(401, "shop")
	rejecting.FailingSince = failing
	rejecting.Refused = true
	rejecting.Failure.Status = 400
	f(`lost [a] the receiver answered HTTP 400; delayed [a] 1 tenant fails: "shop" (HTTP 401); others are delivered`, rejecting)

	only := func(code int) status.Endpoint {
		return status.Endpoint{FailingSince: failing, Failure: condition.Failure{Status: code, Tenant: "shop"}}
	}
	f(`delayed [a] the receiver answered HTTP 401 (last for tenant "shop")`, only(401))
	f(`delayed [a] the receiver answered HTTP 503`, only(503))
}

func TestEachRejectedTenantIsAProblem(t *testing.T) {
	e := status.Endpoint{Dropped: map[string]int64{"http_400": 9}}
	for _, tenant := range []string{"shop", "bank"} {
		failure := condition.Failure{Status: 400, Detail: "limit", Tenant: tenant}
		e.Rejections = e.Rejections.With(condition.Cause{Failure: failure, Subject: "http_400", Count: 1, Latest: time.Now()}, time.Hour)
	}

	problems := judgeNodes(Node{Queues: []status.Endpoint{e}}, Node{Queues: []status.Endpoint{e}}).Problems
	const loss = "lost [a b] samples are lost: the receiver answered HTTP 400: limit "
	if got := formatRows(problems); got != loss+`(tenant "bank"); `+loss+`(tenant "shop")` || problems[0].Tenant != "bank" {
		t.Errorf("got %q", got)
	}
}
