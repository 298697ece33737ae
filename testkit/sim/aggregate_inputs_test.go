package sim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	rules "github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// An eventSource sends one counter through a load balancer.
type eventSource struct {
	series wire.Series
	hint   wire.Hint
	value  float64
	unsent []timedValue
}

// An eventLog has the true number of events of each group.
type eventLog struct {
	*aggregation
	sources []*eventSource
	events  map[wire.GroupID]float64
}

func (l *eventLog) addSource(metric string, value float64) *eventSource {
	n := len(l.sources)
	s := &eventSource{value: value}
	s.series = l.identify(rules.ByName, "__name__", metric, "job", fmt.Sprint(n%3), "pod", fmt.Sprint(n))
	l.sources = append(l.sources, s)

	l.after(0, func() { l.sendSamples(s) })
	return s
}

func (l *eventLog) addEvents(s *eventSource, n float64) {
	s.value += n
	l.events[s.series.Group] += n
}

// sendSamples sends the oldest samples of a source, so that a backlog takes several writes.
func (l *eventLog) sendSamples(s *eventSource) {
	l.after(podInterval, func() { l.sendSamples(s) })
	s.unsent = append(s.unsent, timedValue{l.now.UnixMilli(), s.value})

	nodes := slices.DeleteFunc(l.Alive(), func(n *Node) bool { return !n.isRunning() || l.processes[n] == nil })
	if len(nodes) == 0 {
		return
	}

	to := l.processes[nodes[l.random.IntN(len(nodes))]]
	count := min(len(s.unsent), 10)
	for _, sample := range s.unsent[:count] {
		to.node.AddHinted(to.findInput(s.series), sample.t, sample.v, s.hint|wire.SpansGap)
	}
	s.unsent = s.unsent[count:]
}

// addBacklog adds an old pod that has not reached the cluster for some minutes.
func (l *eventLog) addBacklog(minutes int) {
	s := l.addSource("orders_total", 1e6)
	for age := time.Duration(minutes) * time.Minute; age > 0; age -= 30 * time.Second {
		s.unsent = append(s.unsent, timedValue{l.now.Add(-age).UnixMilli(), s.value})
		l.addEvents(s, 10)
	}
}

// checkEvents checks laws 1 and 7: the series of a group begin at zero, never fall, and add up to its events.
func (l *eventLog) checkEvents() string {
	sums := map[wire.GroupID]float64{}
	for id := range l.outputs {
		values := l.listValues(id)
		for i, p := range values[1:] {
			if p.t <= values[i].t || p.v < values[i].v {
				return fmt.Sprintf("%s has %v after %v", l.name(id), p, values[i])
			}
		}
		sums[id.group] += values[len(values)-1].v - values[0].v
	}

	for group, want := range l.events {
		if sums[group] != want {
			return fmt.Sprintf("%s adds up to %v; want %v", l.name(outputID{group: group}), sums[group], want)
		}
	}
	return ""
}

// New counters, backlogs and old counters that seem new meet planned changes, and perhaps a crash.
func playIrregularInputs(seed uint64) string {
	l := &eventLog{aggregation: newAggregation(seed, false), events: map[wire.GroupID]float64{}}
	old := l.addSource("errors_total", 1e6)
	l.addEvents(old, 0)
	l.Run(2*aggregateInterval + aggregateDelay)

	addNew := func() {
		s := l.addSource("errors_total", 0)
		s.hint = wire.StartedAt(l.now.Add(-podInterval).UnixMilli())
		old.hint = s.hint
		l.addEvents(s, 50)
	}
	for _, minutes := range []int{3, 8, 20} {
		addNew()
		l.addBacklog(minutes)
		l.changePlanned()
		l.runUpTo(l.random, 12*time.Second)
	}
	l.settle()

	if seed%2 == 0 {
		addNew()
		l.runUpTo(l.random, aggregateDelay/2) // its first samples are still queued
		if n := l.pickServing(); n != nil {
			n.Kill()
		}
		l.settle()
	}
	return cmp.Or(l.failure, l.checkEvents())
}

func TestAggregatesCountFirstValuesAndBacklogsOnce(t *testing.T) {
	forEachSeed(t, testenv.Pick(8, 300), playIrregularInputs)
}
