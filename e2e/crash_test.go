package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// commitLag is the age at which a scrape survives kill -9: 250 ms for the commit, 130 ms for
// reading a slow response, and a margin for the kill itself.
const commitLag = 450 * time.Millisecond

// Scrapes that were committed before kill -9 arrive in order after the restart, and the queue opens
// every time.
func TestKillLosesNothingCommitted(t *testing.T) {
	fx := newFixture(t, testbed.FleetConfig{Targets: 40, Series: 500})
	d := fx.newDivvy()
	seed := time.Now().UnixNano()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(uint64(seed), 0))
	var killed []time.Time
	for i := range *kills {
		fx.receiver.SetFault([]testbed.Fault{
			{}, {Status: 500}, {Latency: 100 * time.Millisecond}, {Status: 503, Every: 2},
		}[i%4])
		d.start()
		fx.wait(time.Duration(500+rnd.IntN(2500)) * time.Millisecond)
		killed = append(killed, d.kill())
	}
	fx.receiver.SetFault(testbed.Fault{})
	d.start()
	fx.awaitScrapes(80)
	d.stop()

	safe := func(s testbed.Scrape) bool {
		for _, at := range killed {
			if s.Time.Before(at.Add(time.Second)) && s.Time.After(at.Add(-commitLag)) {
				return false
			}
		}
		return true
	}
	var lost []testbed.Scrape
	all, late := fx.findLostScrapes(time.Now())
	for _, s := range all {
		if safe(s) {
			lost = append(lost, s)
		}
	}
	r := fx.receiver.Report()
	t.Logf("%d scrapes served, %d too late, %d lost around a kill, %+v", fx.fleet.Answered(), late, len(all)-len(lost), r)
	if len(lost) > 0 {
		t.Errorf("%d committed scrapes were lost: %s", len(lost), describeScrapes(lost))
	}
	if r.OutOfOrder > 0 {
		t.Errorf("%d scrapes arrived out of order", r.OutOfOrder)
	}
}

// SIGTERM stops divvy within the deadline although the receiver is down. The next process delivers
// the rest of the queue.
func TestUndeliveredSamplesSurviveSIGTERM(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 100})
	d := fx.newDivvy()
	d.args = []string{"--feature.component-shutdown-deadline=2s"}
	d.start()
	fx.awaitReceived(10)
	fx.stopReceiver()
	fx.awaitScrapes(50)
	d.signal(syscall.SIGTERM)
	d.awaitExit(10 * time.Second)
	if lost, _ := fx.findLostScrapes(time.Now()); len(lost) == 0 {
		t.Error("the queue was empty at shutdown, so the test is ineffective")
	}
	fx.startReceiver()
	d.start()
	fx.awaitScrapes(20)
	d.stop()
	fx.checkComplete(80)
}

// Reloading by signal or by HTTP, with and without changes, costs no scrape.
func TestReloadLosesNothing(t *testing.T) {
	t.Parallel()
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 20, Series: 200})
	for i := range 8 {
		// Reloads change the scrape, the endpoint, or neither.
		endpoint := fx.formatEndpoint(29009, fmt.Sprintf("    headers = {\"X-Test\" = \"%d\"}\n", i/2%2))
		d.configure(fx.formatFleetConfig(fmt.Sprintf("  label_limit = %d\n", 100+i/4), endpoint))
		if i%2 == 0 {
			d.signal(syscall.SIGHUP)
		} else if status, body := d.get("/-/reload"); status != http.StatusOK {
			t.Errorf("reload: status %d: %s", status, body)
		}
		fx.awaitScrapes(20)
	}
	d.stop()
	fx.checkComplete(160)
}

// An invalid configuration is rejected with the reason, and the previous one keeps running.
func TestFailedReloadChangesNothing(t *testing.T) {
	t.Parallel()
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 5, Series: 50})
	d.configure(fx.formatFleetConfig("  no_such_argument = 1\n", fx.formatEndpoint(29009, "")))
	status, body := d.get("/-/reload")
	if status != http.StatusBadRequest || !strings.Contains(body, "no_such_argument") {
		t.Errorf("reload: status %d: %s", status, body)
	}
	d.signal(syscall.SIGHUP)
	fx.awaitScrapes(20)
	d.stop()
	fx.checkComplete(20)
}

// findLargestFile returns the largest file below dir.
func findLargestFile(t *testing.T, dir string) (name string, size int64) {
	t.Helper()
	err := filepath.Walk(dir, func(path string, st os.FileInfo, err error) error {
		if err == nil && !st.IsDir() && st.Size() > size {
			name, size = path, st.Size()
		}
		return err
	})
	if err != nil || size == 0 {
		t.Fatalf("find the queue in %s: %v", dir, err)
	}
	return name, size
}
