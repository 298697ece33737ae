package report

import (
	"encoding/json"
	"testing"

	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Any request produces valid JSON or an error.
func FuzzQuery(f *testing.F) {
	for _, want := range []string{poll.WantNode, poll.WantServed, poll.WantList, poll.WantPast, poll.WantEvents, poll.WantBrief, poll.WantOwnerTable, poll.WantMarks, poll.WantHistory, "x"} {
		text, err := json.Marshal(poll.Request{Want: want, Component: component, Key: 1, Keys: []byte("12345678")})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte("{"))
	w := newTestCluster(f, "a")
	w.SetTargets(func(string) []string { return fleettest.NewAddresses(3) })
	f.Fuzz(func(t *testing.T, body []byte) {
		response, err := w.Nodes["a"].Answer(t.Context(), "b", body)
		if err == nil && !json.Valid(response) {
			t.Errorf("the response to %s is %s", body, response)
		}
	})
}
