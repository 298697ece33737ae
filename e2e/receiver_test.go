package e2e

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/testbed"
)

// A receiver that refuses connections only delays the samples.
func TestOutageLosesNothing(t *testing.T) {
	t.Parallel()
	w, d := startSingleNode(t, testbed.FleetConfig{Targets: 20, Series: 200})
	w.stopReceiver()
	w.wait(*outage)
	w.startReceiver()
	w.awaitDelivery(30*time.Second + *outage/4)
	d.stop()
	w.checkComplete(int64(20 * (outage.Seconds() - 1)))
}

// After each kind of receiver fault, all samples arrive once and in order.
func TestFaultsLoseNothing(t *testing.T) {
	t.Parallel()
	f := func(name string, fault testbed.Fault, duplicates bool) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, d := startSingleNode(t, testbed.FleetConfig{Targets: 10, Series: 100})
			w.receiver.SetFault(fault)
			w.wait(10 * time.Second)
			w.receiver.SetFault(testbed.Fault{})
			w.awaitScrapes(20)
			d.stop()
			if r := w.receiver.Report(); r.Refused == 0 && !fault.Taken && fault.Latency == 0 {
				t.Error("no request met the fault")
			}
			if duplicates {
				w.checkNoLoss()
			} else {
				w.checkComplete(80)
			}
		})
	}
	f("500", testbed.Fault{Status: 500}, false)
	f("503 to every second", testbed.Fault{Status: 503, Every: 2}, false)
	f("429 with Retry-After", testbed.Fault{Status: 429, RetryAfter: 2 * time.Second}, false)
	f("hang", testbed.Fault{Hang: true}, false)
	f("reset", testbed.Fault{Reset: true}, false)
	f("slow", testbed.Fault{Latency: 700 * time.Millisecond}, false)
	// The sender must repeat requests that the receiver accepted: delivery is at least once.
	f("response lost", testbed.Fault{Reset: true, Taken: true}, true)
}

// No request is retried before the time in Retry-After.
func TestRetryAfterIsHonoured(t *testing.T) {
	t.Parallel()
	w, d := startSingleNode(t, testbed.FleetConfig{Targets: 4, Series: 50})
	w.receiver.SetFault(testbed.Fault{Status: 429, RetryAfter: 3 * time.Second})
	before := w.receiver.Report().Refused
	w.wait(9 * time.Second)
	rejected := w.receiver.Report().Refused - before
	w.receiver.SetFault(testbed.Fault{})
	// Every sender may retry at 0, 3, 6 and 9 s.
	if rejected == 0 || rejected > 4*8 {
		t.Errorf("%d requests in 9 s", rejected)
	}
	d.stop()
	w.checkComplete(30)
}

// If the receiver rejects one series in ten thousand, only that series is lost.
func TestOnlyTheRejectedSeriesIsDropped(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testbed.FleetConfig{Targets: 10, Series: 1000, Defective: 1})
	w.receiver.SetFault(testbed.Fault{RejectLabel: "defect", Text: "out of bounds"})
	d := w.newDivvy()
	d.start()
	w.awaitScrapes(100)
	d.stop()
	w.checkComplete(100)
	r := w.receiver.Report()
	if want := r.Scrapes * 1001; r.Samples != want {
		t.Errorf("%d samples arrived; want %d: all but those of the bad series", r.Samples, want)
	}
	if r.Refused == 0 {
		t.Error("the bad series was never sent")
	}
}

// Remote write 2.0 delivers the same samples, with metadata.
func TestRemoteWrite2(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testbed.FleetConfig{Targets: 5, Series: 100})
	d := w.newDivvy()
	d.configure(w.formatFleetConfig("  honor_metadata = true\n", w.formatEndpoint(9009, "    protobuf_message = \"io.prometheus.write.v2.Request\"\n")))
	d.args = []string{"--stability.level=experimental"}
	d.start()
	w.awaitScrapes(40)
	d.stop()
	w.checkComplete(40)
	if r := w.receiver.Report(); r.Samples != r.Scrapes*101 || r.Metadata == 0 {
		t.Errorf("%d samples of %d scrapes, %d times metadata", r.Samples, r.Scrapes, r.Metadata)
	}
}

// An endpoint that is down does not block another one, and receives all samples later.
func TestEndpointsDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	w := newWorld(t, testbed.FleetConfig{Targets: 5, Series: 100})
	d := w.newDivvy()
	d.configure(w.formatFleetConfig("", w.formatEndpoint(9009, ""), w.formatEndpoint(9010, "    name = \"second\"\n")))
	d.start()
	w.awaitScrapes(40)
	w.awaitDelivery(10 * time.Second)
	second := testbed.NewReceiver(testbed.ReceiverConfig{Verify: true})
	sink := w.serve(w.host+":9010", second)
	defer sink.Close()
	w.awaitScrapes(10)
	d.stop()
	w.checkComplete(50)
	if lost := testbed.Check(w.fleet, second, time.Now()).Lost; len(lost) > 0 {
		t.Errorf("%d scrapes did not arrive at the second endpoint: %s", len(lost), describeScrapes(lost))
	}
}
