package explain

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func newTrail(outcome Outcome, evidence Evidence, steps ...Step) Trail {
	return Trail{Outcome: outcome, Evidence: evidence, Count: 1, Steps: steps}
}

// newPart returns the part of a node that has examined all its matching targets.
func newPart(node string, matching int, trails ...Trail) Part {
	p := Part{Node: node, Matching: matching, Examined: matching}
	for _, t := range append(trails, newTrail(NotFound, NoMatch, Step{Stage: Discovery})) {
		t.Nodes = []string{node}
		p.Add(t)
	}
	return p
}

func TestSentNeedsEveryStep(t *testing.T) {
	f := func(want Outcome, steps ...Step) {
		t.Helper()
		var r Report
		r.Add(newTrail(Sent, SameItem, steps...))
		if got := r.Trails[0].Outcome; got != want || r.IsSent() != (want == Sent) {
			t.Errorf("%v ends as %s; want %s", steps, got, want)
		}
	}
	f(Sent, Step{Stage: Source}, Step{Stage: Processing}, Step{Stage: Delivery})
	f(Unknown, Step{Stage: Source}, Step{Stage: Processing, IsGap: true}, Step{Stage: Delivery})
	f(Unknown, Step{Stage: Source}, Step{Stage: Processing})
	f(Unknown, Step{Stage: Delivery})

	if (Report{}).IsSent() {
		t.Error("an empty report says that the item is sent")
	}
}

func TestZeroOutcomeIsUnknownInJSON(t *testing.T) {
	text, err := json.Marshal(Trail{})
	if err != nil || !strings.Contains(string(text), `"outcome":"unknown"`) {
		t.Errorf("got %s, %v", text, err)
	}

	got := Trail{Outcome: Sent}
	if err := json.Unmarshal(text, &got); err != nil || got.Outcome != Unknown {
		t.Errorf("got %q, %v", string(got.Outcome), err)
	}
}

func TestMergedVerdictCoversOnlyWhatWasExamined(t *testing.T) {
	f := func(want string, parts ...Part) {
		t.Helper()
		var got []string
		for _, trail := range Merge(parts).Trails {
			got = append(got, fmt.Sprintf("%dx %s %s", trail.Count, trail.Outcome, trail.Nodes))
		}
		if text := strings.Join(got, ", "); text != want {
			t.Errorf("got %s; want %s", text, want)
		}
	}
	sent := newTrail(Sent, SameItem, Step{Stage: Source}, Step{Stage: Delivery})
	silent := Part{Node: "b", Failure: "no response"}

	f("1x not found [a b]", newPart("a", 0), newPart("b", 0))
	f("1x sent [a]", newPart("a", 1, sent), newPart("b", 0))

	f("1x unknown [b]", newPart("a", 0), silent)
	f("1x unknown [b]", newPart("a", 0), Part{Node: "b"})
	f("1x unknown [b], 1x sent [a]", newPart("a", 1, sent), silent)
	f("1x unknown [b], 1x unknown [a]", newPart("a", 0, newTrail(NotFound, SimilarInput, Step{})), silent)

	dead := Part{Node: "b", HasDied: true}
	f("1x unknown [b]", newPart("a", 0), dead)
	f("1x sent [a]", newPart("a", 1, sent), dead)
	f("1x unknown [b], 1x not exposed [a]", newPart("a", 1, newTrail(NotExposed, SameSource, Step{})), dead)

	withFile := newPart("a", 1, sent)
	withFile.HasUnshared = true
	f("1x unknown [b], 1x sent [a]", withFile, dead)

	f("1x down [a], 1x not exposed [a]", newPart("a", 2, newTrail(NotExposed, SameSource, Step{}), newTrail(Down, SameSource, Step{})))

	listener := newPart("b", 0)
	listener.Unseen = "it may be pushed"
	f("1x unknown [a b]", newPart("a", 0), listener)
	f("1x sent [a]", newPart("a", 1, sent), listener)

	bystander := newPart("a", 0)
	bystander.Elsewhere = 1
	f("1x unknown [a]", bystander, newPart("b", 0))
	f("1x sent [b]", bystander, newPart("b", 1, sent))

	sampled := newPart("a", 1, newTrail(NotExposed, SameSource, Step{}))
	sampled.Matching = 100
	f("1x unknown [a], 1x not exposed [a]", sampled)

	dropped := newTrail(Dropped, SimilarInput, Step{})
	f("1x sent [a]", newPart("a", 1, sent, dropped))
	dropped.IsSibling = true
	f("2x dropped [a b], 1x sent [a]", newPart("a", 1, sent, dropped, dropped), newPart("b", 0, dropped, dropped))
}
