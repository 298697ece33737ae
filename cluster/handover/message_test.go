package handover

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"
)

// The payloads in testdata were written by the commit that their directory is named after. Peers
// of 0.6.0 have the same format.
func TestFormatOfPayloadsIsStable(t *testing.T) {
	f := func(name string, want ...Message) {
		t.Helper()
		payload, err := os.ReadFile(filepath.Join("testdata", "notes-0358601", name))
		if err != nil {
			t.Fatal(err)
		}
		got, err := Decode(payload)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got)\n%s", name, err, diff)
		}
		if again := Encode(got); !bytes.Equal(again, payload) {
			t.Errorf("%s is written as\n%x, not\n%x", name, again, payload)
		}
	}
	at := time.UnixMilli(1797617470250)
	f("metrics",
		Message{Kind: Answered, Slot: at, Key: 1},
		Message{Kind: Answered, Slot: at, Key: 0xfedcba9876543210},
		Message{Kind: Failed, Slot: at.Add(250 * time.Millisecond), Key: 2},
		Message{Kind: Vanished, Slot: at, Key: 3},
		Message{Kind: Given, Slot: at.Add(10 * time.Second), Key: 4})
	f("profiles",
		Message{Kind: Given, Slot: at, Key: 0xfedcba9876543210, Part: "memory", State: []byte("baseline"), Remark: "no delta before this one"},
		Message{Kind: Given, Slot: at, Key: 1, Part: "block", State: []byte("another"), Hops: 2},
		Message{Kind: Given, Slot: at.Add(time.Second), Key: 1, Part: "mutex"})
}

func sampleMessages() []Message {
	at := time.UnixMilli(1_700_000_000_000)
	return []Message{
		{Kind: Answered, Slot: at, Key: 1}, {Kind: Answered, Slot: at, Key: 2}, {Kind: Given, Slot: at, Key: 2},
		{Kind: Copied, Slot: at.Add(1), Key: 3, State: []byte("cursor")},
		{Kind: Given, Slot: at.Add(1), Key: 3, State: []byte("cursor"), Hops: 1},
	}
}

func TestMessagesRoundTrip(t *testing.T) {
	f := func(messages ...Message) {
		t.Helper()
		got, err := Decode(Encode(messages))
		if diff := cmp.Diff(messages, got); diff != "" || err != nil {
			t.Errorf("%v (-want +got)\n%s", err, diff)
		}
	}
	f()
	f(sampleMessages()[0])
	f(sampleMessages()...)
	f(Message{Kind: Query, Slot: time.UnixMilli(250), Key: 1}, Message{Kind: Unserved, Slot: time.UnixMilli(250), Key: 2})
}

// A newer version may add fields and kinds.
func TestUnknownFieldsAndKindsAreSkipped(t *testing.T) {
	b := protowire.AppendVarint(protowire.AppendTag(nil, 7, protowire.VarintType), 9)
	b = protowire.AppendFixed32(protowire.AppendTag(b, 8, protowire.Fixed32Type), 9)
	b = protowire.AppendString(protowire.AppendTag(b, 9, protowire.BytesType), "new")
	b = append(b, Encode([]Message{{Kind: 77, Slot: time.Unix(1, 0), Key: 1}, {Kind: 78, Key: 1, Part: "x"}})...)
	got, err := Decode(append(b, Encode(sampleMessages())...))
	if diff := cmp.Diff(sampleMessages(), got); diff != "" || err != nil {
		t.Errorf("%v (-want +got)\n%s", err, diff)
	}
}

// The message is still sent, so that the new owner does not wait for the state.
func TestOversizedStateIsOmitted(t *testing.T) {
	got, err := Decode(Encode([]Message{{Kind: Given, Slot: time.Unix(1, 0), Key: 1, State: make([]byte, MaxState)}}))
	if err != nil || len(got) != 1 || got[0].State != nil || got[0].Kind != Given {
		t.Errorf("%d messages, %v", len(got), err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte("rubbish"))
	f.Add(Encode(sampleMessages()))
	f.Add(Encode(sampleMessages())[:20])
	f.Fuzz(func(t *testing.T, b []byte) {
		messages, err := Decode(b)
		if err != nil {
			return
		}
		if 8*len(messages) > len(b) {
			t.Errorf("%d messages from %d bytes", len(messages), len(b))
		}
		again, err := Decode(Encode(messages))
		if err != nil || len(again) != len(messages) {
			t.Errorf("%d messages, then %d: %v", len(messages), len(again), err)
		}
	})
}
