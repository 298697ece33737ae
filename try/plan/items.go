package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// An ItemEffect counts the sampled items of one source that reach one destination.
type ItemEffect struct {
	Source      string `json:"source"`
	Destination string `json:"destination"`
	Unit        string `json:"unit"`
	Before      int64  `json:"before"`
	After       int64  `json:"after"`
	Modified    int64  `json:"modified"` // of After: with another text, or other labels or attributes

	Lost    int64         `json:"lost"`              // of Before
	Gained  int64         `json:"gained"`            // of After
	Moved   int64         `json:"moved"`             // to another tenant; they count as lost and as gained
	Streams *StreamCounts `json:"streams,omitempty"` // of lines
}

// A Source is a component whose output a plan needs.
type Source struct {
	ID     string
	IsOTLP bool
}

// A Sample is the output of a Source.
type Sample struct {
	sandbox.Sample
	Err error // why all or some of the output is missing
}

// replayTimeout limits the time of one sample in both configurations.
const replayTimeout = time.Minute

// findSources finds the running components whose lines or OTLP items pass a change.
func (p *Plan) findSources(before, after graph) {
	// The router follows the output of a component that converts its items to series.
	takesItems := func(id string) bool { return before[id] == nil || canSample(before[id]) }

	for _, id := range slices.Sorted(maps.Keys(before)) {
		c := before[id]
		hasItems := canSample(c) && slices.ContainsFunc(c.ForwardTo, takesItems)
		if hasItems && !isReplayed(c) && len(p.listChangesAfter(id, before, after)) > 0 {
			p.sources = append(p.sources, id)
		}
	}
}

func canSample(c *Component) bool { return findFamily(c) == "loki" || findFamily(c) == "otelcol" }

// listChangesAfter returns the changed components that the output of a source passes, and the source
// itself if it gets other receivers.
func (p *Plan) listChangesAfter(source string, before, after graph) (ids []string) {
	isRewired := after[source] == nil || !slices.Equal(before[source].ForwardTo, after[source].ForwardTo)
	for _, change := range p.Changes {
		isRewired = isRewired || (change.Component == source && isWiring(change))
	}
	if isRewired {
		ids = append(ids, source)
	}

	for _, id := range after.listReplayed(source) {
		if p.isChanged(before[id], after[id]) {
			ids = append(ids, id)
		}
	}
	return ids
}

func isWiring(change configdiff.Change) bool {
	return strings.HasPrefix(change.Argument, "output") || change.Argument == "forward_to"
}

// isRewiredSource reports whether c is a source of lines or OTLP items that changes only its receivers.
func (p *Plan) isRewiredSource(c *Component) bool {
	isSource := canSample(c) && !isReplayed(c) && len(c.ForwardTo) > 0
	hasOtherChange := slices.ContainsFunc(p.Changes, func(change configdiff.Change) bool {
		return change.Component == c.ID && !isWiring(change)
	})
	return isSource && p.hasChange(c.ID) && !hasOtherChange
}

// listReplayed returns the components that run in a replay of a source.
func (g graph) listReplayed(source string) []string {
	if g[source] == nil {
		return nil
	}
	return g.listReplayedFrom(g[source].ForwardTo)
}

// listReplayedFrom returns the components that run in a replay that begins at the given receivers.
func (g graph) listReplayedFrom(receivers []string) (ids []string) {
	for _, id := range receivers {
		if g[id] != nil && isReplayed(g[id]) {
			ids = append(append(ids, id), g.listReplayed(id)...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ListSources returns the components that ReplaySamples needs samples of.
func (p *Plan) ListSources() (list []Source) {
	for _, id := range p.sources {
		list = append(list, Source{ID: id, IsOTLP: findFamily(p.router.before[id]) == "otelcol"})
	}
	return list
}

// ReplaySamples sets p.Items. It has a sample for each element of ListSources, taken in the given time.
func (p *Plan) ReplaySamples(ctx context.Context, next Model, samples []Sample, taken time.Duration) {
	before, after := p.router.before, p.router.after
	for i, source := range p.sources {
		p.Sampled = taken.Seconds()
		err := p.replaySample(ctx, next, source, samples[i])
		if samples[i].Err != nil {
			err = samples[i].Err
		}
		if err == nil {
			continue
		}

		units := slices.DeleteFunc(before.listUnits(before[source]), func(unit string) bool { return unit == Series })
		for _, id := range p.listChangesAfter(source, before, after) {
			p.addUncomputed(id, units, "%s: the effect on the data of %s is not computed: %s.", id, source, err)
		}
	}
}

func (p *Plan) replaySample(ctx context.Context, next Model, source string, sample Sample) error {
	if err := p.checkReplay(next, source); err != nil {
		return err
	}
	if len(sample.Lines)+len(sample.Requests) == 0 {
		return errors.New("it sent nothing during the sample; raise --sample-time, or use divvy try")
	}

	ctx, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	old, err := next.Baseline.Config.Replay(ctx, source, sample.Sample)
	if err != nil {
		return fmt.Errorf("run the old components: %w", err)
	}
	predicted, err := next.Config.Replay(ctx, source, sample.Sample)
	if err != nil {
		return fmt.Errorf("run the new components: %w", err)
	}

	p.compareOutputs(source, old, predicted)
	p.checkSignals(next, source, sample.Sample)
	return nil
}

// checkSignals names each signal of OTLP that would pass the change, and that the sample lacks.
func (p *Plan) checkSignals(next Model, source string, sample sandbox.Sample) {
	before, after := p.router.before, p.router.after
	isChanged := func(id string) bool { return p.isChanged(before[id], after[id]) }

	for _, signal := range []struct{ path, unit string }{
		{"output.traces", Spans}, {"output.logs", LogRecords}, {"output.metrics", DataPoints},
	} {
		old := next.Baseline.Config.ListReceivers(source, signal.path)
		if len(old) == 0 || sample.HasRequests(signal.path) {
			continue
		}

		receivers := next.Config.ListReceivers(source, signal.path)
		if !slices.Equal(old, receivers) || slices.ContainsFunc(after.listReplayedFrom(receivers), isChanged) {
			p.addUncomputed(source, []string{signal.unit},
				"%s sent no %s during the sample; raise --sample-time, or use divvy try.", source, signal.unit)
		}
	}
}

// rateLimit matches the stages and sampling policies whose results depend on when items arrive.
var rateLimit = regexp.MustCompile(`(stage\.limit|rate_limiting|bytes_limiting|composite) \{`)

// maskedString matches the start of a string that the text of a Model hides.
var maskedString = regexp.MustCompile("[\"`]\\*")

// checkReplay returns the reason why a replay would not show the effect of the change.
func (p *Plan) checkReplay(next Model, source string) error {
	before, after := p.router.before, p.router.after
	if next.Baseline == nil {
		return errors.New("the running configuration cannot be evaluated here; use divvy try")
	}
	if after[source] == nil && p.findSuccessor(source) != "" {
		return errors.New("another source replaces it; use divvy try")
	}

	baseline := next.Baseline.buildGraph()
	passed := slices.Concat(before.listReplayed(source), after.listReplayed(source))
	for _, id := range passed {
		if after[id] != nil && hasChangedImport(before[id], baseline[id], after[id]) {
			return errors.New("the running version of its module is not known here; use divvy try")
		}
	}

	for _, block := range next.Baseline.Text.Blocks {
		isPassed := slices.ContainsFunc(passed, func(id string) bool { return strings.HasPrefix(id, block.Name+"/") })
		if isPassed && p.hasChange(block.Name) && maskedString.MatchString(block.String()) {
			return fmt.Errorf("the node does not show the strings that %s passes to its module; use divvy try", block.Name)
		}
	}

	for _, block := range slices.Concat(next.Text.Blocks, next.Baseline.Text.Blocks) {
		if slices.Contains(passed, block.Name) && rateLimit.MatchString(block.String()) {
			return fmt.Errorf("%s limits a rate, which a sample cannot reproduce; use divvy try", block.Name)
		}
	}
	return nil
}

// findSuccessor returns a new component of the type of a removed one, or "".
func (p *Plan) findSuccessor(id string) string {
	before, after := p.router.before, p.router.after
	if before[id] == nil || after[id] != nil {
		return ""
	}

	if c := after.findSuccessor(before[id]); c != nil {
		return c.ID
	}
	return ""
}

// compareOutputs adds the effects for the items that reach each destination.
func (p *Plan) compareOutputs(source string, old, predicted map[string][]sandbox.Item) {
	for _, id := range slices.Sorted(maps.Keys(old)) {
		if successor := p.findSuccessor(id); successor != "" && old[successor] == nil {
			old[successor] = old[id]
			delete(old, id)
		}
	}

	destinations := maps.Clone(old)
	maps.Copy(destinations, predicted)
	for _, id := range slices.Sorted(maps.Keys(destinations)) {
		for _, unit := range ItemUnits {
			e := p.compareOutput(id, unit, old[id], predicted[id])
			e.Source = source
			e.Destination = id
			e.Unit = unit
			if e.Before+e.After > 0 {
				p.Items = append(p.Items, e)
				p.checkStreams(e)
			}
		}
	}
}

// selectUnit returns the items of one unit among those that have reached a destination.
func selectUnit(destination string, items []sandbox.Item, unit string) []sandbox.Item {
	name := destination[strings.LastIndex(destination, "/")+1:]
	unitByPrefix := map[string]string{"span": Spans, "log": LogRecords, "metric": DataPoints}

	return slices.DeleteFunc(slices.Clone(items), func(item sandbox.Item) bool {
		if strings.HasPrefix(name, "loki.") {
			return unit != Lines
		}
		prefix, _, _ := strings.Cut(item.Text, " ")
		return unitByPrefix[prefix] != unit
	})
}

// compareOutput compares the items of one unit at a destination.
func (p *Plan) compareOutput(id, unit string, oldItems, newItems []sandbox.Item) ItemEffect {
	c := cmp.Or(p.router.after[id], p.router.before[id], new(Component))
	old := cmp.Or(c.predecessor, c)
	before := output{selectUnit(id, oldItems, unit), c.findTenant(0)}
	after := output{selectUnit(id, newItems, unit), c.findTenant(0)}
	if former := findFormerEndpoint(old, c, 0); former >= 0 {
		before.tenant = old.findTenant(former)
	}

	e := compareItems(before, after)
	if unit == Lines {
		e.Streams = compareStreams(before.listStreams(old.External), after.listStreams(c.External))
	}
	return e
}
