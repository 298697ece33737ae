package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A fixture is the environment of one test: a fleet of targets and a receiver.
type fixture struct {
	t        *testing.T
	fleet    *testbed.Fleet
	receiver *testbed.Receiver

	host    string // an address that no other test uses
	targets *testbed.Server
	sink    *testbed.Server // nil while the receiver is down

	interval time.Duration // of the slots; 0: slotInterval

	// Before this time, nodes may have been paused for up to maxPausedDelay.
	pausedBefore time.Time
}

// fixtureCount numbers the fixtures of this process.
var fixtureCount atomic.Int32

// newFixture starts a fleet and a receiver on loopback, and ends them with the
// test.
func newFixture(t *testing.T, cfg testbed.FleetConfig) *fixture {
	t.Helper()
	requireBinary(t)

	// The process ID selects a network. A run with more than 254 fixtures continues in the next one.
	n := int(fixtureCount.Add(1)) - 1
	network := (os.Getpid()/128 + n/254) % 256
	return openFixture(t, cfg, fmt.Sprintf("127.%d.%d.%d", 64+os.Getpid()%128, network, 1+n%254))
}

// openFixture starts a fixture at an address of this machine.
//
// A program such as node_exporter takes its port on all addresses. The tests therefore use ports from
// 20000 to 29999, which are neither well known nor chosen by the kernel, such as 29100 for 9100.
func openFixture(t *testing.T, cfg testbed.FleetConfig, host string) *fixture {
	t.Helper()
	paceStart(1)
	fx := &fixture{
		t:        t,
		fleet:    testbed.NewFleet(cfg),
		receiver: testbed.NewReceiver(testbed.ReceiverConfig{Verify: true, Record: true}),
		host:     host,
	}
	fx.targets = fx.serve(fx.host+":29100", fx.fleet)
	fx.startReceiver()
	t.Cleanup(func() {
		fx.targets.Close()
		fx.stopReceiver()
	})
	return fx
}

func (fx *fixture) serve(addr string, h http.Handler) *testbed.Server {
	fx.t.Helper()
	s, err := testbed.Serve(addr, 0, h)
	if err != nil {
		fx.t.Fatal(err)
	}
	return s
}

func (fx *fixture) startReceiver() { fx.sink = fx.serve(fx.host+":29009", fx.receiver) }

// stopReceiver closes the receiver's port: connections are refused.
func (fx *fixture) stopReceiver() {
	if fx.sink != nil {
		fx.sink.Close()
	}
	fx.sink = nil
}

// wait sleeps for d, and fails the test if it is interrupted.
func (fx *fixture) wait(d time.Duration) {
	fx.t.Helper()
	select {
	case <-time.After(d):
	case <-fx.t.Context().Done():
		fx.t.Fatal("interrupted")
	}
}

// waitUntil waits for ok to become true, or fails the test after limit. The pause
// between two calls grows, because the requests of many waiting tests would
// otherwise use all cores.
func (fx *fixture) waitUntil(limit time.Duration, what string, ok func() bool) {
	fx.t.Helper()
	pause := 20 * time.Millisecond
	for end := time.Now().Add(limit); !ok(); pause = min(pause*5/4, 150*time.Millisecond) {
		if time.Now().After(end) {
			fx.t.Fatalf("%s: not within %s", what, limit)
		}
		fx.wait(pause)
	}
}

// awaitReceived waits until n more scrapes have arrived.
func (fx *fixture) awaitReceived(n int64) {
	fx.t.Helper()
	have := fx.receiver.Report().Scrapes
	fx.waitUntil(30*time.Second, fmt.Sprintf("%d more scrapes arrive", n), func() bool {
		return fx.receiver.Report().Scrapes >= have+n
	})
}

// maxSchedulingDelay is how long a busy machine may delay a step that is normally instant, such as
// serving or forwarding a scrape.
const maxSchedulingDelay = 5 * time.Second

// maxPausedDelay replaces maxSchedulingDelay for a paused node. It reports a scrape with up 0 until
// a second after the timeout, and discards it later.
const maxPausedDelay = slotInterval + time.Second

// awaitDelivery waits until all scrapes older than maxSchedulingDelay have arrived.
func (fx *fixture) awaitDelivery(limit time.Duration) {
	fx.t.Helper()
	var lost []testbed.Scrape
	defer func() {
		if len(lost) > 0 {
			fx.t.Logf("%d scrapes have not arrived, the first: %s; %+v", len(lost), describeScrapes(lost), fx.receiver.Report())
		}
	}()
	fx.waitUntil(limit, "everything has arrived", func() bool {
		lost, _ = fx.findLostScrapes(time.Now().Add(-maxSchedulingDelay))
		return len(lost) == 0
	})
}

// awaitScrapes waits until the targets have served n more scrapes.
func (fx *fixture) awaitScrapes(n int64) {
	fx.t.Helper()
	have := fx.fleet.Answered()
	fx.waitUntil(30*time.Second, fmt.Sprintf("%d more scrapes are made", n), func() bool {
		return fx.fleet.Answered() >= have+n
	})
}

// findLostScrapes returns the scrapes that were served before the given time and have not arrived.
// A scrape that timed out counts as late instead, because an up of 0 arrived for it. A busy machine
// causes a few timeouts.
func (fx *fixture) findLostScrapes(before time.Time) (lost []testbed.Scrape, late int) {
	all := testbed.Check(fx.fleet, fx.receiver, before).Lost
	down := fx.listDownTimes()
	for _, s := range all { // the oldest first, as in down
		maxDelay := maxSchedulingDelay
		if s.Time.Before(fx.pausedBefore) {
			maxDelay = maxPausedDelay
		}

		i := slices.IndexFunc(down[s.Target], func(at time.Time) bool {
			return at.After(s.Time.Add(-maxDelay)) && at.Before(s.Time.Add(100*time.Millisecond))
		})
		if i < 0 {
			lost = append(lost, s)
			continue
		}
		down[s.Target] = slices.Delete(down[s.Target], i, i+1) // each up of 0 accounts for one scrape
	}
	return lost, len(all) - len(lost)
}

// listDownTimes returns the times at which up was 0, by target.
func (fx *fixture) listDownTimes() map[string][]time.Time {
	down := map[string][]time.Time{}
	for instance, points := range fx.listUpSamples() {
		for _, p := range points {
			if p.V == 0 {
				down[instance] = append(down[instance], time.UnixMilli(p.T))
			}
		}
	}
	return down
}

// listUpSamples returns the samples of up by instance, without markers.
func (fx *fixture) listUpSamples() map[string][]testbed.Point {
	all := map[string][]testbed.Point{}
	for name, points := range fx.receiver.SelectSeries(`__name__="up"`) {
		_, rest, _ := strings.Cut(name, `instance="`)
		instance, _, _ := strings.Cut(rest, `"`)
		all[instance] = slices.DeleteFunc(points, testbed.Point.Stale)
	}
	return all
}

// checkComplete fails the test unless at least that many scrapes were made, and all
// of them arrived, each once, in order.
func (fx *fixture) checkComplete(atLeast int64) {
	fx.t.Helper()
	r := fx.receiver.Report()
	fx.t.Logf("%d scrapes served, %+v", fx.fleet.Answered(), r)
	if n := fx.fleet.Answered(); n < atLeast {
		fx.t.Errorf("only %d scrapes were made; want at least %d", n, atLeast)
	}
	fx.checkNoLoss()
	if r.Duplicates != 0 || r.SeriesRepeated != 0 {
		fx.t.Errorf("%d scrapes and %d samples arrived twice", r.Duplicates, r.SeriesRepeated)
	}
	if r.SeriesOutOfOrder != 0 {
		fx.t.Errorf("%d samples arrived out of order", r.SeriesOutOfOrder)
	}
}

// checkNoLoss fails the test unless all scrapes arrived in order, at least once.
func (fx *fixture) checkNoLoss() {
	fx.t.Helper()
	lost, late := fx.findLostScrapes(time.Now())
	if len(lost) > 0 {
		fx.t.Errorf("%d scrapes were lost, the first: %s", len(lost), describeScrapes(lost))
	}
	if late > 0 {
		fx.t.Logf("%d scrapes timed out", late)
	}
	if int64(late)*10 > fx.fleet.Answered() {
		fx.t.Error("more than a tenth of the scrapes timed out")
	}
	if n := fx.receiver.Report().OutOfOrder; n != 0 {
		fx.t.Errorf("%d scrapes arrived out of order", n)
	}
}

// describeScrapes describes the first few scrapes in list.
func describeScrapes(list []testbed.Scrape) (text string) {
	for _, s := range list[:min(len(list), 5)] {
		text += fmt.Sprintf("%s/%d at %s ", s.Target, s.Seq, s.Time.Format("15:04:05.000"))
	}
	return text
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fetchBody returns the response body, or an error if the status is not 200.
func fetchBody(url string) ([]byte, error) {
	client := http.Client{Transport: directTransport, Timeout: time.Minute} // a count of distinct lines takes seconds of CPU time
	resp, err := client.Get(url)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, body)
	}
	return body, err
}
