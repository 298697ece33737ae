package web

import "testing"

func TestOnlyAnAgentServesItsSummaryToRestrictedClients(t *testing.T) {
	f := func(want int, scope string) {
		t.Helper()
		s := newGuardedServer(t, func(c *Config) { c.RestrictClients, c.ScopeNote = true, scope })
		checkStatus(t, s, want, overNetwork.newRequest("GET localhost"+SummaryPath))
	}

	f(200, "This agent sees only its host.")
	f(404, "")
}
