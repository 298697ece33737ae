package fleet

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// Lines that a receiver rejects are called lines.
func TestDroppedLinesAreNotCalledSamples(t *testing.T) {
	var r lossTracker
	now := time.Now()
	n := Node{Queues: []status.Endpoint{{Component: "loki.write.x", Name: "e", Unit: status.Lines, Dropped: map[string]int64{}}}}
	n.Queues[0].Dropped["too_old"] = 2
	r.observeQueues(n.Queues, now)
	if got := describeFindings(r.listDiscarded(&n, now.Add(time.Minute))); len(got) != 1 || got[0] != "2 lines lost by loki.write.x in the last 1m0s: older than the receiver accepts" {
		t.Errorf("%q", got)
	}
}
