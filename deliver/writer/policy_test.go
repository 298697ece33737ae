package writer

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/deliver"
)

var denied = deliver.Answer{Outcome: deliver.Barred}

func TestTenantPolicy(t *testing.T) {
	f := func(name string, facts tenantFacts, want int32) {
		t.Helper()
		if got := facts.findQueueLimit(); got != want {
			t.Errorf("%s: the limit is %d, want %d", name, got, want)
		}
	}
	const long = 5 * time.Second
	loudStream := deliver.Answer{Outcome: deliver.Failed, Throttled: true, Limited: 1}

	f("accepted", tenantFacts{response: &deliver.Answer{}, latency: time.Second}, 0)
	f("too slow", tenantFacts{response: &deliver.Answer{}, latency: time.Second, overdue: long}, slowQueues)
	f("one of its streams is limited", tenantFacts{response: &loudStream}, 0)

	f("all may be denied", tenantFacts{response: &denied}, trialQueues)
	f("denied alone", tenantFacts{response: &denied, othersAccepted: true}, anyQueue)
	f("denied tenants hide the others", tenantFacts{response: &denied, lacksMemory: true}, anyQueue)

	f("one failure", tenantFacts{response: &unavailable, othersAccepted: true}, 0)
	f("an outage", tenantFacts{response: &unavailable, failing: long}, 0)
	f("fails alone", tenantFacts{response: &unavailable, failing: long, othersAccepted: true}, anyQueue)
	f("fails, and others wait", tenantFacts{response: &unavailable, failing: long, blocksOthers: true}, trialQueues)

	f("hangs harmlessly", tenantFacts{latency: long, othersAccepted: true}, 0)
	f("hangs alone", tenantFacts{latency: long, othersAccepted: true, blocksOthers: true}, anyQueue)
	f("all are slow", tenantFacts{latency: long, usualLatency: long, othersAccepted: true, blocksOthers: true}, 0)
	f("a trial would duplicate it", tenantFacts{latency: long, blocksOthers: true}, 0)
	f("a trial is harmless", tenantFacts{latency: long, blocksOthers: true, isIdempotent: true}, trialQueues)
}

func TestItemPolicy(t *testing.T) {
	f := func(name string, want bool, edit func(*itemFacts)) {
		t.Helper()
		facts := itemFacts{response: internalError, items: 1, failing: 5 * time.Second, retries: 1, blocksOthers: true, isReceiverUp: true}
		edit(&facts)

		if got := facts.shouldQuarantine(); got != want {
			t.Errorf("%s: quarantined is %t", name, got)
		}
	}

	f("fails alone", true, func(*itemFacts) {})
	f("one failure", false, func(f *itemFacts) { f.failing = 0 })
	f("like earlier ones", true, func(f *itemFacts) { f.failing, f.isKnownToFail = 0, true })
	f("a gateway fails", false, func(f *itemFacts) { f.response = unavailable })
	f("an outage", false, func(f *itemFacts) { f.isReceiverUp = false })
	f("nothing waits", false, func(f *itemFacts) { f.blocksOthers = false })
	f("a search finds the cause", false, func(f *itemFacts) { f.isSearched = true })
	f("trials have lost the order in vain", false, func(f *itemFacts) { f.isStrict, f.trials = true, maxStrictTrials })
	f("a wrong password", false, func(f *itemFacts) { f.response = denied })
	f("an expired token", true, func(f *itemFacts) { f.response, f.hasOldLogin = denied, true })
}
