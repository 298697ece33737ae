package docker

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestNextAction(t *testing.T) {
	f := func(name string, o pollResult, targeted bool, want followAction) {
		t.Helper()
		if got := nextAction(o, targeted); got != want {
			t.Errorf("%s: step %d; want %d", name, got, want)
		}
	}
	bad := errors.New("x")
	f("it has stopped", pollResult{followed: true, progressed: true}, true, pollNow)
	f("it was read to its end", pollResult{progressed: true}, true, awaitStart)
	f("the response ends at once", pollResult{followed: true}, true, pollAfterBackoff)
	f("the connection broke", pollResult{followed: true, progressed: true, err: bad}, true, pollAfterBackoff)
	f("it was removed", pollResult{gone: true, err: bad}, true, awaitStart)
	f("its driver does not support reading", pollResult{unreadable: true, err: bad}, true, awaitStart)
	f("its target was removed", pollResult{followed: true}, false, pollNow)
	f("then it was read to its end", pollResult{}, false, stopFollowing)
	f("or could not be", pollResult{followed: true, err: bad}, false, stopFollowing)
}

// After the clock is set back, lines may be duplicated, but no new line is skipped.
func TestClockRewindSkipsNoNewLines(t *testing.T) {
	var p position
	p.countLine(stdout, 100e9)
	p.countLine(stderr, 100e9)
	p.advanceFrom(200e9)
	if want := (position{From: 97e9, Streams: [numStreams]streamPosition{{Time: 100e9, Lines: 1}, {Time: 100e9, Lines: 1}}}); p != want {
		t.Errorf("got %v; want %v", p, want)
	}
	p.countLine(stdout, 50e9)
	s := newDuplicateFilter(p)
	for _, stream := range []int{stdout, stderr} {
		if !s.isNew(stream, 50e9+int64(1-stream)) {
			t.Errorf("a new line of stream %d is left out", stream)
		}
	}
}

func TestTargetsAreContainers(t *testing.T) {
	rules := []*relabel.Config{
		{SourceLabels: model.LabelNames{labelStream}, Regex: relabel.MustNewRegexp("(.*)"), TargetLabel: "stream", Replacement: "$1", Action: relabel.Replace},
		{SourceLabels: model.LabelNames{labelStream, "quiet"}, Separator: ";", Regex: relabel.MustNewRegexp("stdout;yes"), Action: relabel.Drop},
	}
	for _, r := range rules {
		r.NameValidationScheme = model.UTF8Validation
	}
	list := []telemetry.Target{
		labels.FromStrings("__meta_docker_port_private", "80", labelID, "a", "job", "x"),
		labels.FromStrings("__meta_docker_port_private", "443", labelID, "a", "job", "x", "quiet", "yes"),
		labels.FromStrings("job", "no container"),
	}
	got := Targets(list, map[string]string{"job": "docker"}, rules)
	if len(got) != 1 || got[0].ID != "a" || got[0].Streams[stdout] != nil {
		t.Fatalf("got %+v", got)
	}
	if diff := cmp.Diff(`{job="docker", quiet="yes", stream="stderr"}`, got[0].Streams[stderr].Labels.String()); diff != "" {
		t.Error(diff)
	}
	if again := Targets(list, map[string]string{"job": "docker"}, rules)[0].reuseStreams(&got[0]); again.Streams[stderr] != got[0].Streams[stderr] {
		t.Error("a stream with the same labels has another address")
	}
}

// A line has the same number wherever reading starts, even among lines with equal timestamps.
func TestLineNumbersAreStable(t *testing.T) {
	times := []int64{5, 5, 5, 9, 12, 12, 20}
	var all []int64
	var p position
	before := []position{p}
	for _, at := range times {
		all = append(all, p.lineNumber(stdout, at))
		p.countLine(stdout, at)
		before = append(before, p)
	}
	if want := []int64{5, 6, 7, 9, 12, 13, 20}; !slices.Equal(all, want) {
		t.Errorf("numbers %v; want %v", all, want)
	}
	for i, p := range before {
		for k, at := range times[i:] {
			if got := p.lineNumber(stdout, at); got != all[i+k] {
				t.Errorf("line %d has number %d, read from line %d on; want %d", i+k, got, i, all[i+k])
			}
			p.countLine(stdout, at)
		}
	}
}
