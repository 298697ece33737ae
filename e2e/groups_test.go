package e2e

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/time/rate"
)

// requireSlotGroup fails a test that counts slots outside the group of such tests. make selects
// this group by the word Slot in the name of the test function, and runs it alone.
func requireSlotGroup(t *testing.T) {
	t.Helper()
	if name, _, _ := strings.Cut(t.Name(), "/"); !strings.Contains(name, "Slot") {
		t.Fatalf("%s counts slots, so its name must contain Slot", name)
	}
}

// forbidRepeat fails a test for good: make does not repeat it, even if the
// machine has stalled. No stall excuses a doubled slot or a crash of divvy.
func forbidRepeat(t *testing.T) {
	t.Attr("repeat", "never")
	t.Fail()
}

// startLimiter limits the rate at which tests begin. A process of divvy needs the most
// CPU time at its start, so parallel tests that begin together would delay each other's
// scrapes by seconds.
var startLimiter = rate.NewLimiter(rate.Every(300*time.Millisecond), 1)

// paceStart delays the beginning of a test that will start that many processes.
func paceStart(processes int) {
	var last *rate.Reservation
	for range processes {
		last = startLimiter.Reserve()
	}
	time.Sleep(last.Delay())
}
