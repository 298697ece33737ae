package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Plan lists the effects of a new configuration.
type Plan struct {
	Node    string              `json:"node"` // the node whose configuration is the base
	Changes []configdiff.Change `json:"changes"`

	Gained    []TargetChange `json:"targetsGained"`
	Lost      []TargetChange `json:"targetsLost"`
	Relabeled []TargetChange `json:"targetsRelabeled"`

	Series  int64        `json:"series"` // number of series that the fleet sends now
	Dropped []SeriesDrop `json:"seriesDropped"`
	Orphans []Orphan     `json:"orphans"`
	Notes   []string     `json:"notes"` // the limits of this prediction

	Aggregated []SeriesDrop `json:"seriesAggregated"`     // the series that new aggregation rules replace
	Aggregates int64        `json:"aggregates,omitempty"` // their outputs; 0 if only a sample is known
	Queries    *QueryReport `json:"queries,omitempty"`    // set by CheckQueries

	Renamed      []SeriesDrop        `json:"seriesRenamed"`  // they lose a label, a label's value or their tenant
	Extended     []SeriesDrop        `json:"seriesExtended"` // they only gain labels
	Destinations []DestinationChange `json:"destinations"`
	Unshared     []Unshared          `json:"unshared"`

	Items      []ItemEffect `json:"items"` // set by ReplaySamples
	Sampled    float64      `json:"sampleSeconds,omitempty"`
	Uncomputed []Uncomputed `json:"notComputed"`
	Exceeded   []string     `json:"thresholdsFailed,omitempty"` // set by CheckThreshold
	Hazards    []string     `json:"hazards,omitempty"`          // effects that fail the plan without a threshold

	sources []string                      // the components whose output the change affects
	modules []string                      // the instances of modules with other arguments, which Changes may not show
	missing []string                      // see Model.Missing
	limited map[string][]telemetry.Labels // the series that new limits drop, by cause
	router  router
	gaps    []string // the notes about rules whose effects are not known
}

// A TargetChange is a target with its old and new labels. Before is empty for a gained target, and
// After for a lost one.
type TargetChange struct {
	Component string           `json:"component"`
	Target    string           `json:"target"`
	Before    telemetry.Labels `json:"before"`
	After     telemetry.Labels `json:"after"`
}

// An Orphan is a queue that the new configuration would not send.
type Orphan struct {
	Component string `json:"component"`
	Endpoint  string `json:"endpoint"` // its name
	URL       string `json:"url"`
	Items     int64  `json:"items"` // on all nodes now
	Unit      string `json:"unit"`
	Remedy    string `json:"remedy"`

	IsUncertain bool  `json:"uncertain,omitempty"` // its new URL cannot be evaluated here
	InTransit   int64 `json:"inTransit"`           // of Items: in queues that deliver without delay
}

// HasBacklog reports whether the queue has items that are not expected to arrive before the change.
func (o Orphan) HasBacklog() bool { return o.Items > o.InTransit }

// maxTransitTime is three times the default batch_send_deadline, the longest wait in a healthy queue.
const maxTransitTime = 15 * time.Second

// Passes reports whether the plan approves the change.
func (p *Plan) Passes() bool {
	leavesData := slices.ContainsFunc(p.Orphans, Orphan.HasBacklog)
	duplicatesData := slices.ContainsFunc(p.Unshared, func(u Unshared) bool { return u.InCluster })
	changesQueries := p.Queries != nil && !p.Queries.Passes()
	failsCheck := changesQueries || len(p.Exceeded)+len(p.Hazards) > 0
	return !leavesData && !duplicatesData && !failsCheck
}

// Compare returns the effects of replacing the running configuration by next.
func Compare(running State, next Model) Plan {
	p := Plan{
		Node:       running.Node,
		Changes:    configdiff.Compare(running.Text, next.Text),
		Notes:      append([]string{}, slices.Concat(running.Notes, next.Notes)...),
		Gained:     []TargetChange{},
		Lost:       []TargetChange{},
		Relabeled:  []TargetChange{},
		Orphans:    []Orphan{},
		Items:      []ItemEffect{},
		Uncomputed: []Uncomputed{},

		Destinations: []DestinationChange{},
		Unshared:     []Unshared{},
		missing:      next.Missing,
		limited:      map[string][]telemetry.Labels{},
	}

	before, after := running.buildGraph(), next.buildGraph()
	before.addKinds(next.Config)
	after.addKinds(next.Config)
	before.addText(running.Text)
	after.addText(next.Text)
	findEdits(before, after, next)
	after.inheritIntervals()
	p.findChangedModules(running.Model, next)

	p.alignDestinations(next)
	p.keepHostValues(before, after, next)
	p.fillGaps(before, after)
	p.noteUnpredictable()

	p.compareTargets(before, after)
	p.router = p.newRouter(before, after)
	p.noteSlowScrapes(running.Series)
	p.compareDestinations(after)
	p.findUnshared(running)
	p.findLostPositions(before, after)
	p.countSeries(running)
	p.findOrphans(running, next.Text, before, after)

	p.findSources(before, after)
	p.listUncomputed(running, before, after)
	p.checkSecrets(running.Model, next)
	p.listReturning(before, after)
	return p
}

func (p *Plan) addNote(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, note) {
		p.Notes = append(p.Notes, note)
	}
}

// addGap adds a note about rules whose effects are not known.
func (p *Plan) addGap(format string, args ...any) {
	p.addNote(format, args...)
	if gap := fmt.Sprintf(format, args...); !slices.Contains(p.gaps, gap) {
		p.gaps = append(p.gaps, gap)
	}
}

func (p *Plan) hasChange(id string) bool {
	isListed := slices.ContainsFunc(p.Changes, func(c configdiff.Change) bool { return c.Component == id })
	return isListed || slices.Contains(p.modules, id)
}

// findChangedModules sets p.modules.
func (p *Plan) findChangedModules(running, next Model) {
	for _, c := range running.Components {
		root := findRoot(c.ID)
		old, hash := running.Fingerprints[root], next.Fingerprints[root]
		isChanged := old != "" && hash != "" && old != hash
		if root != c.ID && isChanged && !p.hasChange(root) {
			p.modules = append(p.modules, root)
			p.addNote("%s differs in a string that is passed to its module, or in its layout.", root)
		}
	}
}

// noteUnpredictable adds a note for each change whose effect on data is not computed.
func (p *Plan) noteUnpredictable() {
	for _, c := range p.Changes {
		isFetched := strings.HasPrefix(c.Component, "import.http.") || strings.HasPrefix(c.Component, "import.git.")
		if isFetched && c.After != "" {
			p.addGap("The module of %s is not fetched, so its effects are not known.", c.Component)
		}
	}
}

// fillGaps assumes that components which cannot be evaluated stay as they are, and notes the limits
// of the plan.
func (p *Plan) fillGaps(before, after graph) {
	evaluated := map[string]bool{} // components and modules of the root
	for _, id := range slices.Sorted(maps.Keys(after)) {
		c, old := after[id], before[id]
		evaluated[findRoot(id)] = true
		if c.isUnknown && old != nil {
			c.ForwardTo = old.ForwardTo
			c.OutputUnits = old.OutputUnits
			c.Rules = old.Rules
			c.Aggregations = old.Aggregations
			c.Targets = old.Targets
			c.JobIntervals = old.JobIntervals
			c.Limits = old.Limits
		}

		isInRoot := id == findRoot(id)
		isWritten := p.hasChange(findRoot(id))
		isSame := old != nil && old.Fingerprint == c.Fingerprint
		discovers := c.fetches || c.declared.Traits.Has(component.Discovers)
		switch {
		case isSame && isInRoot, isSame && !isWritten:
		case c.isUnknown && strings.HasPrefix(c.Kind, "prometheus."):
			p.addGap("%s needs a value that is missing here, so its effects are not known.", id)
		case c.isUnknown && old != nil && p.isRewiredSource(c): // the replay needs only its receivers
		case c.isUnknown:
			p.addNote("%s needs a value that is missing here, so its effects are not known.", id)
		case c.fetches && old == nil:
			p.addNote("%s is new, so its results are not known; the plan assumes none.", id)
		case isWritten && discovers:
			p.addNote("%s may have other results; the plan assumes the current ones.", id)
		case !isWritten && !isInRoot:
			p.addNote("%s differs in its module.", id)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(before)) {
		root := findRoot(id)
		isRemoved := slices.ContainsFunc(p.Changes, func(c configdiff.Change) bool {
			return c.Component == root && c.Argument == ""
		})
		if root != id && !evaluated[root] && !isRemoved {
			after[id] = before[id]
			p.addNote("The components in %s cannot be evaluated here; the plan assumes that they stay.", root)
			p.checkUnknownModule(root)
		}
	}
}

func findRoot(id string) string {
	root, _, _ := strings.Cut(id, "/")
	return root
}

// A targetKey identifies a target with its labels, whichever component has it.
type targetKey struct {
	kind, location string
	labels         telemetry.Labels
}

func newTargetKey(kind string, t telemetry.Target) targetKey {
	b := labels.NewBuilder(t)
	location := ""
	if address := t.Get("__address__"); address != "" {
		location = t.Get("__scheme__") + "://" + address + t.Get("__metrics_path__")
		b.Del("__scheme__", "__address__", "__metrics_path__")
	}

	b.Labels().Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") {
			location += " " + l.Value
			b.Del(l.Name)
		}
	})
	return targetKey{kind, strings.TrimSpace(location), b.Labels()}
}

// indexTargets returns the component of each target.
func (g graph) indexTargets() map[targetKey]string {
	index := map[targetKey]string{}
	for _, id := range slices.Sorted(maps.Keys(g)) {
		for _, t := range g[id].Targets {
			index[newTargetKey(g[id].Kind, t)] = id
		}
	}
	return index
}

// listMissing returns the keys of a that b lacks, sorted.
func listMissing(a, b map[targetKey]string) []targetKey {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(a)), func(k targetKey) bool { return b[k] != "" })
	slices.SortFunc(keys, func(a, b targetKey) int {
		return cmp.Or(compareLocations(a, b), labels.Compare(a.labels, b.labels))
	})
	return keys
}

func compareLocations(a, b targetKey) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.location, b.location))
}

// compareTargets counts a target that disappears and one that appears at its location as relabeled.
func (p *Plan) compareTargets(before, after graph) {
	old, next := before.indexTargets(), after.indexTargets()
	lost := listMissing(old, next)
	gained := listMissing(next, old)

	// Merge the two lists, which are sorted by location.
	for len(lost)+len(gained) > 0 {
		switch {
		case len(gained) == 0, len(lost) > 0 && compareLocations(lost[0], gained[0]) < 0:
			p.Lost = append(p.Lost, TargetChange{Component: old[lost[0]], Target: lost[0].location, Before: lost[0].labels})
			lost = lost[1:]
		case len(lost) == 0 || compareLocations(lost[0], gained[0]) > 0:
			change := TargetChange{Component: next[gained[0]], Target: gained[0].location, After: gained[0].labels}
			p.Gained = append(p.Gained, change)
			gained = gained[1:]
		default:
			p.Relabeled = append(p.Relabeled, TargetChange{
				Component: next[gained[0]],
				Target:    gained[0].location,
				Before:    lost[0].labels,
				After:     gained[0].labels,
			})
			lost = lost[1:]
			gained = gained[1:]
		}
	}
}

// findOrphans also lists empty queues, which may fill before the change is applied.
func (p *Plan) findOrphans(running State, text configdiff.Block, before, after graph) {
	for _, q := range running.Queues {
		old, c := before[q.Component], after[q.Component]
		remedy := ""
		isUncertain := false
		switch {
		case old == nil: // only another node has it
			continue
		case c == nil:
			if list := after.listSuccessors(old); len(list) == 1 && followsRename(q, old, list[0]) {
				continue
			}
			remedy = "keep the name of the component until its queue is empty"
		case c == before[c.ID], c.keepsQueues, !strings.HasSuffix(c.Kind, "write"):
			continue
		case slices.Contains(c.queues, q.Name), strings.HasPrefix(q.Name, "without-url-"):
			continue
		case hasNamedEndpoint(text, c.ID, q.Name), followsRename(q, old, c):
			continue
		case (c.isUnknown || c.lacksURL) && p.hasChangedEndpoint(before[c.ID], c):
			isUncertain = true
			remedy = fmt.Sprintf("the effect on this queue is not known, because the changed endpoint needs a value "+
				"that is missing here; set the node's variables, or set name = %q in the endpoint that is to send it", q.Name)
		case c.isUnknown || c.lacksURL:
			p.addNote("The URL of %s needs a value that is missing here; the plan assumes that it stays.", c.ID)
			continue
		default:
			remedy = fmt.Sprintf("its URL or name is different here; set name = %q in the endpoint that is to send it", q.Name)
		}

		i := slices.IndexFunc(p.Orphans, func(o Orphan) bool { return o.Component == q.Component && o.Endpoint == q.Name })
		if i < 0 {
			i = len(p.Orphans)
			p.Orphans = append(p.Orphans, Orphan{
				Component: q.Component,
				Endpoint:  q.Name,
				URL:       q.URL,
				Unit:      q.Units(),
				Remedy:    remedy,

				IsUncertain: isUncertain,
			})
		}
		p.Orphans[i].Items += q.Backlog + q.Apart

		isFailing := q.Err != "" || !q.FailingSince.IsZero()
		if !isFailing && q.Delay() < maxTransitTime {
			p.Orphans[i].InTransit += q.Backlog
		}
	}
}

// hasNamedEndpoint reports whether the text of a component gives an endpoint a name.
func hasNamedEndpoint(text configdiff.Block, id, name string) bool {
	hasName := func(b configdiff.Block) bool {
		return b.Name == "endpoint" && b.Attributes["name"] == strconv.Quote(name)
	}
	return slices.ContainsFunc(text.Blocks, func(b configdiff.Block) bool {
		return b.Name == id && slices.ContainsFunc(b.Blocks, hasName)
	})
}
