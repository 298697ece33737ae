package roster

import "testing"

// An older build passes entries on without their features, before or after the node's own.
func TestFeaturesSurviveOlderBuilds(t *testing.T) {
	own, err := DecodeMetadata(EncodeMetadata(Entry{Instance: idOf("b"), Seq: 2, From: at(-10), Features: FetchKeys}), "b", "b:1")
	if err != nil {
		t.Fatal(err)
	}
	for _, seq := range []uint32{1, 2, 3} {
		relayed := own
		relayed.Seq, relayed.Features = seq, 0
		for _, order := range [][]Entry{{own, relayed}, {relayed, own}} {
			r := newTestRoster()
			r.Learn(at(0), order[0])
			if got, want := r.View().UsesFetchKeys(at(0)), order[0].Features != 0; got != want {
				t.Errorf("Seq %d: fetch keys are used after the first entry: %t", seq, got)
			}
			r.Learn(at(0), order[1])
			if !r.View().UsesFetchKeys(at(0)) {
				t.Errorf("Seq %d: the feature is lost", seq)
			}
		}
	}
}
