package batcher

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A batch that exceeds the size limit is split into several payloads.
func TestMessagesAreBatchedPerNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := map[string]int{}
		payloads := map[string]int{}
		start := time.Now()
		o := New(func(node string, payload []byte) {
			messages, err := handover.Decode(payload)
			if took := time.Since(start); err != nil || len(payload) > maxPayload+handover.MaxState+100 || took != batchDelay {
				t.Errorf("a payload of %d bytes after %s: %v", len(payload), took, err)
			}
			payloads[node]++
			got[node] += len(messages)
		})
		for i := range 20_000 {
			o.Send("many", handover.Message{Kind: handover.Given, Key: owner.Key(i)})
		}
		for range 5 {
			o.Send("large", handover.Message{Kind: handover.Given, State: make([]byte, 200<<10)})
		}
		o.Send("one", handover.Message{Kind: handover.Failed})
		synctest.Sleep(batchDelay)
		if got["many"] != 20_000 || payloads["many"] != 2 || got["large"] != 5 || payloads["large"] != 2 || payloads["one"] != 1 {
			t.Errorf("sent %v in %v payloads", got, payloads)
		}
		o.Flush()
		o.Send("one", handover.Message{Kind: handover.Failed})
		o.Flush()
		if got["one"] != 2 {
			t.Error("Flush has not sent all")
		}
		time.Sleep(time.Minute)
		if got["one"] != 2 {
			t.Error("sent twice")
		}
	})
}

func TestReachabilityIsCached(t *testing.T) {
	calls := 0
	p := Peers{Reaches: func(node string) bool { calls++; return node == "a" }}
	if p.Reached("a")+p.Reached("a")+p.Reached("b")+p.Reached("b")+p.Reached("") != "aa" || calls != 2 {
		t.Errorf("Reaches was called %d times", calls)
	}
	if new(Peers).Reached("a") != "" {
		t.Error("a is reachable although Reaches is nil")
	}
}

func TestOnlyTheLastScheduledSlotIsSent(t *testing.T) {
	var got []handover.Message
	o := New(func(_ string, payload []byte) { got, _ = handover.Decode(payload) })
	for _, slot := range []int64{1000, 3000, 1000} {
		o.Send("b", handover.Message{Kind: handover.Scheduled, Key: 7, Slot: time.UnixMilli(slot)})
	}
	o.Flush()
	if len(got) != 1 || got[0].Slot.UnixMilli() != 1000 {
		t.Errorf("sent %+v", got)
	}
}
