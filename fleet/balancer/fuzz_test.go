package balancer

import (
	"encoding/json"
	"testing"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzPeerRequest(f *testing.F) {
	for _, want := range []string{wantLoad, wantArcs, wantNote, wantLend} {
		f.Add([]byte(`{"want":"` + want + `","date":"2026-01-02T03:04:05Z","take":[1,18446744073709551615],"leave":[7],"busy":["a"]}`))
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		a := newTestCluster(2, 5, On).advisers["node-0"]
		fuzztest.CheckAllocation(t, len(request), func() {
			for range 2 { // the second request finds the loans of the first
				if response, err := a.Answer(t.Context(), "node-1", request); err == nil && !json.Valid(response) {
					t.Errorf("the response is %q", response)
				}
			}
		})
	})
}
