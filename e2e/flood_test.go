package e2e

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The duration of the flood, and its join attempts per second.
const (
	floodFor  = 10 * time.Second
	floodRate = 10_000
)

// Ten thousand join attempts a second by a non-member do not disturb the cluster. The attempts are
// messages for another cluster, and invalid gossip packets and streams.
func TestAFloodOfJoinsCostsNoSlot(t *testing.T) {
	c := newCluster(t, 3) // not in parallel: the flood uses all cores
	from := c.startAndWarmUp("a", "b", "c")
	tr := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 8}
	tr.Protocols.SetUnencryptedHTTP2(true)
	defer tr.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), floodFor)
	defer cancel()
	var sent, admitted atomic.Int64
	attempt := func(i int64) {
		path := []string{"/api/v1/divvy/letter", "/api/v1/ckit/transport/message", "/api/v1/ckit/transport/stream"}[i%3]
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.node("a").addr+path, bytes.NewReader([]byte{0xCC, 0, 3, 1, 2, 3}))
		r.Header.Set("Content-Type", "application/x.ckit")
		r.Header.Set("Divvy-Cluster", "another")
		sent.Add(1)
		if resp, err := tr.RoundTrip(r); err == nil {
			if resp.StatusCode == http.StatusOK && i%3 == 0 {
				admitted.Add(1)
			}
			resp.Body.Close()
		}
	}
	var wg sync.WaitGroup
	begin := time.Now()
	for range 64 {
		wg.Go(func() {
			for ctx.Err() == nil {
				// The rate is an upper limit; a slow machine may stay below it.
				if i := sent.Load(); float64(i) < floodRate*time.Since(begin).Seconds() {
					attempt(i)
				} else {
					<-time.After(time.Millisecond)
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%d attempts in %s", sent.Load(), time.Since(begin))
	c.wait(2 * slotInterval)
	if admitted.Load() > 0 {
		t.Errorf("%d messages from a non-member were accepted", admitted.Load())
	}
	if !c.hasConverged("a", "b", "c") {
		t.Error("the nodes do not agree any more")
	}
	c.checkExactlyOnce(from)
}
