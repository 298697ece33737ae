package accounting

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestEachCauseOfFailuresIsAFinding(t *testing.T) {
	l := NewLedger()
	l.AddFailed(Requests, 1, Failure{Error: "no memory", Subject: "/v1/logs", Status: 503})
	l.AddFailed(Requests, 1, Failure{Error: "unexpected end", Subject: "/v1/traces", Status: 400})
	l.AddFailed(Requests, 1, Failure{Error: "invalid character", Subject: "/v1/traces", Status: 400})

	var got []string
	for _, f := range l.Diagnose("in", time.Now()) {
		got = append(got, fmt.Sprintf("%d %s %t", f.Count, f.Reason, f.IsSendersError()))
	}
	if !slices.Equal(got, []string{"1 no memory false", "2 invalid character true"}) {
		t.Errorf("got %q", got)
	}
}
