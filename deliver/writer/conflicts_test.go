package writer

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
)

func respondWith(status int) deliver.Answer {
	r := deliver.Reply{Status: status}
	return r.Answer(r.Outcome(), deliver.Unnamed)
}

// startWithURL runs a node that sends to url.
func (f *fleet) startWithURL(name, url string) *node {
	n := f.start(name, nil)
	n.configure(f.t, testConfig{url: url})
	return n
}

// failURLs makes the receiver respond to the requests for some URLs with an HTTP status.
func (f *fleet) failURLs(statuses map[string]int) {
	f.setFault(func(_, url, _ string) deliver.Answer {
		if statuses[url] == 0 {
			return deliver.Answer{}
		}
		return respondWith(statuses[url])
	})
}

func (f *fleet) writeOnce(name, series string) {
	f.t.Helper()
	if err := f.write(f.t.Context(), name, series); err != nil {
		f.t.Fatal(err)
	}
}

func (n *node) describeConflicts() (text string) {
	for _, c := range n.ledger.Conditions().List() {
		if c.Code == condition.BacklogRejected {
			text += c.Endpoint + ": " + c.Detail
		}
	}
	return text
}

func TestDataMovesOnlyWithinItsAccountOrToACorrection(t *testing.T) {
	ways := []string{"stop", "relay"}
	check := func(own string, status int, peer string, peerStatus int, wantConflict string) {
		t.Helper()
		for _, way := range ways {
			for _, series := range []string{"/1", "shop/1"} {
				runFleet(t, func(t *testing.T, f *fleet) {
					a := f.startWithURL("a", own)
					b := f.startWithURL("b", peer)
					f.failURLs(map[string]int{own: status, peer: peerStatus})
					f.writeOnce("a", series)
					f.wait(40 * time.Second)
					if way == "stop" {
						f.stop("a")
					}

					// No node relays through a peer that fails too.
					isTried := way == "stop" || peerStatus == 0
					hasMoved := a.status().HandedOver > 0
					got := b.describeConflicts()
					if hasMoved != (isTried && wantConflict == "") || (isTried && !strings.HasSuffix(got, wantConflict)) {
						t.Errorf("%s of %s from %s (%d) to %s: moved: %t; b reports %q", way, series, own, status, peer, hasMoved, got)
					}
					if hasMoved && got != "" {
						t.Errorf("%s from %s to %s: b has the data, and reports %q", way, own, peer, got)
					}
				})
			}
		}
	}

	check("http://u:old@r/", 503, "http://u:new@r/", 0, "")
	check("http://u:old@r/", 503, "http://u:new@r/", 503, "")
	check("http://r/shop", 503, "http://r/bank", 0, "differ in the path of url")
	check("http://r/?token=a", 503, "http://r/?token=b", 0, "differ in the query of url")
	check("http://r/", 503, "http://other/", 0, "differ in the host of url")

	check("http://r/?token=a", 401, "http://r/?token=b", 0, "")
	check("http://r/shop", 404, "http://r/bank", 404, "differ in the path of url")
	check("http://r/?tenant=shop", 404, "http://r/?tenant=bank", 0, "differ in the query of url")

	ways = []string{"stop"}
	check("http://r/typo", 404, "http://r/push", 0, "")
	check("http://r/typo", 401, "http://r/push", 0, "")

	ways = []string{"relay"}
	check("http://r/shop", 404, "http://r/bank", 0, "differ in the path of url")
	check("http://r/shop", 401, "http://r/bank", 0, "differ in the path of url")
}

// Settings that have worked side by side are of two accounts, whatever the receiver responds later.
func TestOnlyNewerSettingsCorrectThoseThatHaveWorked(t *testing.T) {
	check := func(own, peer string, status int) {
		t.Helper()
		for _, isNewer := range []bool{false, true} {
			runFleet(t, func(t *testing.T, f *fleet) {
				a := f.startWithURL("a", own)
				b := f.startWithURL("b", peer)
				f.wait(time.Second)
				f.writeOnce("a", "/1")
				f.wait(10 * time.Second)

				f.failURLs(map[string]int{own: status})
				if isNewer {
					f.stop("b")
					b = f.startWithURL("b", peer)
				}
				f.writeOnce("a", "/1")
				f.wait(40 * time.Second)
				f.stop("a")

				if hasMoved := a.status().HandedOver > 0; hasMoved != isNewer {
					t.Errorf("from %s (%d) to %s, which is newer: %t; moved: %t; b reports %q", own, status, peer, isNewer, hasMoved, b.describeConflicts())
				}
			})
		}
	}
	check("http://r/shop", "http://r/bank", 404)
	check("http://r/?token=a", "http://r/?token=b", 401)
}

func TestRolloutOfACorrectionLosesNothing(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.failURLs(map[string]int{"http://receiver": 404})
		for _, name := range []string{"a", "b", "c"} {
			f.start(name, nil)
		}
		f.scrape(time.Minute)

		for _, name := range []string{"a", "b", "c"} {
			f.stop(name)
			f.startWithURL(name+"2", "http://receiver/push")
			f.wait(2 * time.Second) // a real node announces its start 5 s ahead
			f.scrape(10 * time.Second)
		}

		f.wait(time.Minute)
		f.checkComplete()
	})
}

func TestConflictIsReportedWhileTheBacklogIsStranded(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a")
		b := f.startWithURL("b", "http://receiver/bank")
		disk := f.stop("a")

		f.wait(time.Hour)
		if got := b.describeConflicts(); !strings.HasPrefix(got, "out of a: ") {
			t.Errorf("b reports %q", got)
		}

		f.setFault(nil)
		f.start("a", disk)
		f.wait(condition.EventPeriod + time.Minute)
		f.checkComplete()
		if got := b.describeConflicts(); got != "" {
			t.Errorf("after the delivery, b reports %q", got)
		}
	})
}

func TestNodesWithOtherTokensKeepTheOrder(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.startInOutage("a")
		f.startWithURL("b", "http://receiver?token=b")
		f.wait(2 * time.Second)
		f.scrape(time.Minute)

		f.setFault(nil)
		f.scrape(f.maxBackoff + time.Minute)
		f.checkComplete()
	})
}

func TestRelayEndsWhenAReloadChangesTheTenant(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		a := f.start("a", nil)
		f.start("b", nil)
		f.setFault(func(node, _, _ string) deliver.Answer { return map[string]deliver.Answer{"a": unreachable}[node] })
		f.writeOnce("a", "/1")
		f.wait(30 * time.Second)

		a.configure(t, testConfig{url: "http://receiver?tenant=bank"})
		f.writeOnce("a", "/1")
		f.wait(30 * time.Second)
		if s := a.status(); s.HandedOver != 1 || s.Backlog != 1 {
			t.Errorf("a has relayed %d samples and kept %d; want one each", s.HandedOver, s.Backlog)
		}
	})
}

// 0.6.0 neither sends nor reads an offer.
func TestPeerWithoutOffersNeedsTheSameURL(t *testing.T) {
	for url, wantHeld := range map[string]bool{"http://receiver": true, "http://receiver/bank": false} {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.isOld = true
			f.startInOutage("a")
			b := f.startWithURL("b", url)
			f.stop("a")
			if isHeld := len(b.status().Held) > 0; isHeld != wantHeld {
				t.Errorf("the peer with %s holds %+v", url, b.status().Held)
			}
		})
	}
}
