package order

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// fullMessage has a different value in every field.
var fullMessage = Message{
	Quick: time.UnixMilli(7), KnowsDeputies: true, Deputies: [...]string{"x", "y", "z"}, Bound: time.UnixMilli(8), BoundBy: "w",
	Queue: "remote", Head: time.UnixMilli(1001), Sent: time.UnixMicro(2_000_002), Oldest: time.UnixMilli(3003),
	Items: 4, Bytes: 5 << 40, WaitsFor: "b", Stalled: true, Query: true, Failing: true, Probe: ProbeRejected,
	Reached: time.UnixMilli(6006), Successor: "c", SuccessorHead: time.UnixMilli(7007),
	Active: time.UnixMilli(8008), Failed: time.UnixMilli(9009), Started: time.UnixMilli(10_010), Stopped: true, IsNew: true,
	ClusterStarted: time.UnixMilli(11_011), IsUnmoved: true,
}

func TestEveryFieldSurvivesEncoding(t *testing.T) {
	f := func(m Message) {
		t.Helper()
		if got, err := Decode(m.Encode()); err != nil || got != m {
			t.Errorf("got %+v, %v; want %+v", got, err, m)
		}
	}
	f(Message{})
	f(fullMessage)
	full := reflect.ValueOf(fullMessage)
	for i := range full.NumField() {
		if full.Field(i).IsZero() {
			t.Errorf("fullMessage lacks %s", full.Type().Field(i).Name)
		}
		var m Message
		reflect.ValueOf(&m).Elem().Field(i).Set(full.Field(i))
		f(m)
	}
}

func TestFieldsKeepTheirNumbers(t *testing.T) {
	b, _ := hex.DecodeString("0a0672656d6f746510e9071882897a20bb172804308080808080a0013a016240014801500158f62ea801076201" +
		"6368df36700278c83e8001b14688019a4e98018356900101a00101b00101c00108ca010177ba010178ba010179ba01017ad00101")
	if got, err := Decode(b); err != nil || got != fullMessage {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestDecodeSkipsUnknownFields(t *testing.T) {
	b := protowire.AppendString(protowire.AppendTag(nil, 90, protowire.BytesType), "new")
	b = protowire.AppendVarint(protowire.AppendTag(b, 91, protowire.VarintType), 7)
	b = protowire.AppendFixed64(protowire.AppendTag(b, 92, protowire.Fixed64Type), 7)
	if got, err := Decode(append(b, fullMessage.Encode()...)); err != nil || got != fullMessage {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestDecodeRejectsMalformedInput(t *testing.T) {
	full := fullMessage.Encode()
	for _, b := range [][]byte{{0}, {0x80}, full[:3], full[:len(full)-1]} {
		if m, err := Decode(b); err == nil || m != (Message{}) {
			t.Errorf("%x: got %+v, %v", b, m, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(fullMessage.Encode())
	f.Add(Message{Queue: "loki", Head: epoch}.Encode())
	f.Add(protowire.AppendVarint(protowire.AppendTag(nil, 2, protowire.VarintType), 1<<63-1))
	f.Add(protowire.AppendVarint(protowire.AppendTag(nil, 3, protowire.VarintType), 1<<63))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(b)
		if err != nil {
			return
		}
		if again, err := Decode(m.Encode()); err != nil || again != m {
			t.Errorf("%+v is read back as %+v, %v", m, again, err)
		}
		tracker := NewTracker("a", epoch)
		tracker.Receive("b", m, epoch)
		tracker.Update(Local{Policy: policy, Peers: []string{"b"}, Head: at(1), HeldBack: true, MayRelay: true}, at(10))
	})
}
