package sharding

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

var create = flag.Bool("create", false, "write the test data of a new version of the format")

const storedFile = "testdata/state-v1"

var testStart = time.UnixMilli(1_800_000_000_000)

func afterSeconds(n int) time.Time { return testStart.Add(time.Duration(n) * time.Second) }

// A testNode is a single node with a counter, a gauge and a native histogram.
type testNode struct {
	*Node
	descriptors map[wire.GroupID]string
}

func newTestNode(run string) *testNode {
	n := &testNode{descriptors: map[wire.GroupID]string{}}
	n.Node = New(Config{
		Self:           "a",
		Shards:         2,
		NewRun:         func() string { return run },
		FindDescriptor: func(id wire.GroupID) string { return n.descriptors[id] },
	})
	n.SetTiming(10*time.Second, time.Second)
	n.SetView(owner.Alone("a"))
	return n
}

func (n *testNode) addValues(at time.Time, v float64) {
	h := &histogram.FloatHistogram{Count: v, PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []float64{v}}
	for _, name := range []string{"counter", "sum", ""} {
		var id wire.Identity
		rule := aggregation.Rule{Without: []string{"pod"}, Function: aggregation.Function(name)}
		id.Compute(&rule, labels.FromStrings("__name__", "m"+name, "pod", "x"), nil)

		in := Input{Series: id.Series}
		if name == "" {
			in.Group = in.Group.ForHistogram(h)
		}
		n.descriptors[in.Group] = string(id.Descriptor)
		if name == "" {
			n.AddHistogram(&in, at.UnixMilli(), h)
		} else {
			n.Add(&in, at.UnixMilli(), v)
		}
	}
}

// listSavedParts returns states and queues with all kinds of groups.
func listSavedParts() []wire.Part {
	n := newTestNode("old")
	n.Advance(testStart)
	n.addValues(afterSeconds(1), 100)
	n.addValues(afterSeconds(2), 101)
	n.Advance(afterSeconds(20))
	n.addValues(afterSeconds(21), 103.5)
	return n.ListSaved()
}

// Requests have the same parts as the file, and the later samples need the same hashes.
func TestStoredStateOfVersion1IsRead(t *testing.T) {
	if *create {
		if err := os.WriteFile(storedFile, encodeFile(afterSeconds(22).UnixMilli(), listSavedParts()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.ReadFile(storedFile)
	if err != nil {
		t.Fatal(err)
	}

	for size := range file {
		if newTestNode("new").Restore(afterSeconds(23), file[:size]) == nil {
			t.Errorf("the first %d bytes are accepted", size)
		}
	}

	n := newTestNode("new")
	if err := n.Restore(afterSeconds(23), file); err != nil {
		t.Fatal(err)
	}
	n.Advance(afterSeconds(23))
	n.addValues(afterSeconds(24), 110)

	var got []string
	for _, out := range n.Advance(afterSeconds(35)).Outputs {
		for _, p := range out.Points {
			if p.H != nil {
				p.V = p.H.Count
			}
			got = append(got, fmt.Sprintf("%s=%v", p.Run, p.V))
		}
	}
	slices.Sort(got)
	if want := "[=110 new=0 new=0 new=9 new=9 old=NaN old=NaN]"; fmt.Sprint(got) != want {
		t.Errorf("got %v; want %s", got, want)
	}
}

// checkStates fails if a node has a state that another one could not read.
func checkStates(t *testing.T, n *testNode) {
	file := encodeFile(0, n.ListSaved())
	if _, _, err := wire.DecodeFile(file); err != nil {
		t.Errorf("the node cannot read its own file: %v", err)
	}
}

func FuzzRequest(f *testing.F) {
	request := wire.AppendRequest(nil, listSavedParts())
	f.Add(request)
	f.Add(bytes.Replace(request, []byte{byte(wire.Released)}, []byte{byte(wire.Final)}, 1))
	for i := 0; i < len(request); i += 3 {
		changed := slices.Clone(request)
		changed[i] ^= 0x81
		f.Add(changed)
	}

	f.Fuzz(func(t *testing.T, request []byte) {
		n := newTestNode("new")
		n.Advance(afterSeconds(23))
		fuzztest.CheckAllocation(t, len(request), func() {
			_, _ = n.Receive(afterSeconds(23), "b", request)
			_, _ = wire.DecodeResponse(request, 3)
			n.addValues(afterSeconds(24), 110)
			n.Advance(afterSeconds(40))
		})
		checkStates(t, n)
	})
}

// FuzzFile also gives its input a valid checksum, which mutations would not find.
func FuzzFile(f *testing.F) {
	f.Add(wire.AppendRequest(nil, listSavedParts()))
	f.Fuzz(func(t *testing.T, data []byte) {
		parts, _ := wire.DecodeRequest(data)
		n := newTestNode("new")
		fuzztest.CheckAllocation(t, len(data), func() {
			_ = n.Restore(afterSeconds(23), data)
			_ = n.Restore(afterSeconds(23), encodeFile(afterSeconds(22).UnixMilli(), parts))
			n.Advance(afterSeconds(23))
			n.Advance(afterSeconds(40))
		})
		checkStates(t, n)
	})
}

func TestAFileHasLargeAndSmallParts(t *testing.T) {
	var want []wire.Part
	for i, size := range []int{20_000, 30_000, 5, 0, 40_000} {
		want = append(want, wire.Part{Type: wire.Released, Shard: i, Total: size, Data: bytes.Repeat([]byte{byte(i)}, size)})
	}

	savedAt, got, err := wire.DecodeFile(encodeFile(7, want))
	if err != nil || savedAt != 7 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %d parts of the time %d, and %v; want the same parts", len(got), savedAt, err)
	}
}

func encodeFile(savedAt int64, parts []wire.Part) []byte {
	return slices.Concat(wire.EncodeFile(savedAt, parts)...)
}
