package e2e

import (
	"net/http"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A receiver that refuses connections only delays the samples.
func TestOutageLosesNothing(t *testing.T) {
	t.Parallel()
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 20, Series: 200})
	fx.stopReceiver()
	fx.wait(*outage)
	fx.startReceiver()
	fx.awaitDelivery(30*time.Second + *outage/4)
	d.stop()
	fx.checkComplete(int64(20 * (outage.Seconds() - 1)))
}

// After each kind of receiver fault, all samples arrive once and in order.
func TestFaultsLoseNothing(t *testing.T) {
	t.Parallel()
	f := func(name string, fault testbed.Fault, duplicates bool) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 10, Series: 100})
			if fault.Hang { // the default timeout would outlast the fault
				d.configure(fx.formatFleetConfig("", fx.formatEndpoint(29009, "    remote_timeout = \"3s\"\n")))
				if code, body := d.get("/-/reload"); code != http.StatusOK {
					t.Fatal(body)
				}
			}

			fx.receiver.SetFault(fault)
			fx.wait(10 * time.Second)
			fx.receiver.SetFault(testbed.Fault{})
			fx.awaitScrapes(20)
			d.stop()
			if r := fx.receiver.Report(); r.Refused == 0 && !fault.Taken && fault.Latency == 0 {
				t.Error("no request met the fault")
			}
			if duplicates {
				fx.checkNoLoss()
			} else {
				fx.checkComplete(80)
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
	fx, d := startSingleNode(t, testbed.FleetConfig{Targets: 4, Series: 50})
	fx.receiver.SetFault(testbed.Fault{Status: 429, RetryAfter: 3 * time.Second})
	before := fx.receiver.Report().Refused
	fx.wait(9 * time.Second)
	rejected := fx.receiver.Report().Refused - before
	fx.receiver.SetFault(testbed.Fault{})
	// Every sender may retry at 0, 3, 6 and 9 s.
	if rejected == 0 || rejected > 4*8 {
		t.Errorf("%d requests in 9 s", rejected)
	}
	d.stop()
	fx.checkComplete(30)
}

// If the receiver rejects one series in ten thousand, only that series is lost.
func TestOnlyTheRejectedSeriesIsDropped(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 10, Series: 1000, Defective: 1})
	fx.receiver.SetFault(testbed.Fault{RejectLabel: "defect", Text: "out of bounds"})
	d := fx.newDivvy()
	d.start()
	fx.awaitScrapes(100)
	d.stop()
	fx.checkComplete(100)
	r := fx.receiver.Report()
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
	fx := newFixture(t, testbed.FleetConfig{Targets: 5, Series: 100})
	d := fx.newDivvy()
	d.configure(fx.formatFleetConfig("  honor_metadata = true\n", fx.formatEndpoint(29009, "    protobuf_message = \"io.prometheus.write.v2.Request\"\n")))
	d.args = []string{"--stability.level=experimental"}
	d.start()
	fx.awaitScrapes(40)
	d.stop()
	fx.checkComplete(40)
	if r := fx.receiver.Report(); r.Samples != r.Scrapes*101 || r.Metadata == 0 {
		t.Errorf("%d samples of %d scrapes, %d times metadata", r.Samples, r.Scrapes, r.Metadata)
	}
}

// An endpoint that is down does not block another one, and receives all samples later.
func TestEndpointsDoNotWaitForEachOther(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 5, Series: 100})
	d := fx.newDivvy()
	d.configure(fx.formatFleetConfig("", fx.formatEndpoint(29009, ""), fx.formatEndpoint(29010, "    name = \"second\"\n")))
	d.start()
	fx.awaitScrapes(40)
	fx.awaitDelivery(10 * time.Second)
	second := testbed.NewReceiver(testbed.ReceiverConfig{Verify: true})
	sink := fx.serve(fx.host+":29010", second)
	defer sink.Close()
	fx.awaitScrapes(10)
	d.stop()
	fx.checkComplete(50)
	if lost := testbed.Check(fx.fleet, second, time.Now()).Lost; len(lost) > 0 {
		t.Errorf("%d scrapes did not arrive at the second endpoint: %s", len(lost), describeScrapes(lost))
	}
}
