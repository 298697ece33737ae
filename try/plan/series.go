package plan

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/try/rules"
)

// A SeriesDrop counts the series that would end for one reason.
type SeriesDrop struct {
	Cause   string           `json:"cause"`
	Series  int64            `json:"series"`
	Metrics map[string]int64 `json:"metrics"` // series by metric name
}

// A route follows the series of one source through the new configuration.
type route struct {
	plan    *Plan // for notes
	graph   graph
	writer  string                          // the component that sends the series now
	applied map[string]bool                 // rules that the series have already passed
	pending map[*rules.Rule]*relabel.Config // the other rules, compiled; nil: skip the rule
	sent    map[uint64]uint64               // hash of the new labels -> hash of the current labels

	successor *Component // of the writer; nil if it is removed
}

// collectRules adds the rules between a component and the writer, and reports whether a path
// connects them.
func (r route) collectRules(running graph, id string) (arrives bool) {
	c := running[id]
	if c == nil {
		return false
	}

	arrives = id == r.writer
	for _, next := range c.ForwardTo {
		arrives = r.collectRules(running, next) || arrives
	}

	for _, rule := range slices.Concat(c.Rules...) {
		r.applied[rule.Line()] = r.applied[rule.Line()] || arrives
	}
	return arrives
}

// traceSeries returns the labels with which a series would get from a component to the writer, or else
// the reason why it would not.
func (r route) traceSeries(id string, lset telemetry.Labels) (_ telemetry.Labels, cause string) {
	c := r.graph[id]
	if c == nil {
		return lset, notForwarded + r.writer
	}

	isWriter := r.isWriter(c)
	if !isWriter && len(c.ForwardTo) == 0 {
		return lset, notForwarded + r.writer
	}

	for _, list := range c.Rules { // one endpoint that keeps the series is enough
		b := labels.NewBuilder(lset)
		if cause = r.applyRules(c, list, b); cause == "" {
			lset = b.Labels()
			break
		}
	}
	if isWriter || cause != "" {
		return lset, cause
	}

	for _, next := range c.ForwardTo {
		sent, found := r.traceSeries(next, lset)
		if found == "" {
			return sent, ""
		}
		if cause == "" || cause == notForwarded+r.writer {
			cause = found
		}
	}
	return lset, cause
}

func (r route) isWriter(c *Component) bool { return c == r.successor }

const notForwarded = "no longer forwarded to "

// applyRules applies the new rules of a list, and returns the name of the one that drops the series.
func (r route) applyRules(c *Component, list []*rules.Rule, b *labels.Builder) string {
	for i, rule := range list {
		compiled, ok := r.pending[rule]
		if !ok && !r.applied[rule.Line()] {
			compiled = r.compileNew(c, list, i)
		}
		r.pending[rule] = compiled

		if compiled != nil && !relabel.ProcessBuilder(b, compiled) {
			return nameRule(c.ID, i)
		}
	}
	return ""
}

// compileNew returns the i-th rule of a list, or nil if its effect cannot be computed.
func (r route) compileNew(c *Component, list []*rules.Rule, i int) *relabel.Config {
	rule := list[i]
	isChanged := func(name string) bool { return r.isChangedLater(name, list[i+1:], c) }
	if at := slices.IndexFunc(rule.SourceLabels, isChanged); at >= 0 {
		r.plan.addGap("The effect of %s is not computed, because a later rule changes %s; use divvy try.",
			nameRule(c.ID, i), rule.SourceLabels[at])
		return nil
	}

	compiled, _ := rule.Compile()
	return compiled
}

// isChangedLater reports whether a running rule in rest or downstream of c sets or removes a label,
// so that its earlier value is not known.
func (r route) isChangedLater(name string, rest []*rules.Rule, c *Component) bool {
	changesLabel := func(rule *rules.Rule) bool {
		compiled, err := rule.Compile()
		if err != nil || !r.applied[rule.Line()] {
			return false
		}
		if compiled.Action == relabel.LabelDrop || compiled.Action == relabel.LabelKeep {
			return compiled.Regex.MatchString(name) == (compiled.Action == relabel.LabelDrop)
		}
		return rule.TargetLabel == name
	}
	changesDownstream := func(id string) bool {
		next := r.graph[id]
		return next != nil && r.isChangedLater(name, slices.Concat(next.Rules...), next)
	}

	return slices.ContainsFunc(rest, changesLabel) || slices.ContainsFunc(c.ForwardTo, changesDownstream)
}

// detectCollision returns a cause if another series would be sent with the same labels.
func (r route) detectCollision(now, sent telemetry.Labels) (cause string) {
	if first, ok := r.sent[sent.Hash()]; ok && first != now.Hash() {
		return "new rules give them the labels of another series"
	}
	r.sent[sent.Hash()] = now.Hash()
	return ""
}

// A seriesOrigin is the component that a series comes from, now and in the new configuration.
type seriesOrigin struct{ before, after string }

// findOrigins returns the origins of scraped series by job and instance. The zero key has the
// origins of all other series.
func (p *Plan) findOrigins(before, after graph) map[[2]string][]seriesOrigin {
	moved := after.indexTargets()
	for _, t := range p.Relabeled {
		moved[targetKey{"prometheus.scrape", t.Target, t.Before}] = t.Component
	}

	isReceiver := map[string]bool{}
	for _, c := range before {
		for _, id := range c.ForwardTo {
			isReceiver[id] = true
		}
	}

	origins := map[[2]string][]seriesOrigin{}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if !isReceiver[id] && len(before[id].ForwardTo) > 0 {
			successor := cmp.Or(after.findSuccessor(before[id]), before[id])
			origins[[2]string{}] = append(origins[[2]string{}], seriesOrigin{id, successor.ID})
		}
		for _, t := range before[id].Targets {
			if key := identifyTarget(t); before[id].Kind == "prometheus.scrape" {
				origins[key] = append(origins[key], seriesOrigin{id, moved[newTargetKey("prometheus.scrape", t)]})
			}
		}
	}
	return origins
}

// narrowOrigins leaves out the scrapes of other jobs, if one of the origins has targets of the given job.
func (r router) narrowOrigins(origins []seriesOrigin, job string) []seriesOrigin {
	hasJob := func(o seriesOrigin) bool {
		return slices.ContainsFunc(r.before[o.before].Targets, func(t telemetry.Target) bool { return t.Get(model.JobLabel) == job })
	}
	if !slices.ContainsFunc(origins, hasJob) {
		return origins
	}

	return slices.DeleteFunc(slices.Clone(origins), func(o seriesOrigin) bool {
		c := r.before[o.before]
		honoursLabels := r.after[o.after] != nil && r.after[o.after].honoursLabels
		return len(c.Targets) > 0 && !honoursLabels && !hasJob(o)
	})
}

func identifyTarget(lset telemetry.Labels) [2]string {
	return [2]string{lset.Get(model.JobLabel), lset.Get(model.InstanceLabel)}
}

// A router determines whether series would still reach their writer.
type router struct {
	plan          *Plan
	before, after graph
	origins       map[[2]string][]seriesOrigin
	routes        map[[2]string]*route // by source and writer; nil if there is no path

	aggregations map[string][]placedAggregation // by component
	paths        map[[3]string][][]path         // by origin and writer
	deliveries   map[[3]string][]delivery       // likewise
	relabeled    map[[2]string]seriesChange     // by job and instance
	originsByJob map[string][]seriesOrigin      // of series without a known target

	previewsBefore, previewsAfter previewList
}

func (p *Plan) newRouter(before, after graph) router {
	return router{
		plan:         p,
		before:       before,
		after:        after,
		origins:      p.findOrigins(before, after),
		routes:       map[[2]string]*route{},
		aggregations: indexAggregations(before, after),
		paths:        map[[3]string][][]path{},
		deliveries:   map[[3]string][]delivery{},
		relabeled:    p.indexRelabeled(after),
		originsByJob: map[string][]seriesOrigin{},

		previewsBefore: before.listPreviews(),
		previewsAfter:  after.listPreviews(),
	}
}

// listOrigins returns the components that a series may come from.
func (r router) listOrigins(lset telemetry.Labels) []seriesOrigin {
	if origins, ok := r.origins[identifyTarget(lset)]; ok {
		return origins
	}

	job := lset.Get(model.JobLabel)
	if _, ok := r.originsByJob[job]; !ok {
		r.originsByJob[job] = r.narrowOrigins(r.origins[[2]string{}], job)
	}
	return r.originsByJob[job]
}

// findCause returns why a series would end, or "" if it continues from any of its possible origins.
func (r router) findCause(writer string, lset telemetry.Labels) (cause string) {
	if r.previewsBefore.mayWrite(lset) && !r.previewsAfter.mayWrite(lset) {
		return "previews that end"
	}

	var collisions, dropping []string
	for _, o := range r.listOrigins(lset) {
		rt := r.findRoute(o.before, writer)
		if rt == nil {
			continue
		}

		sent, found := rt.traceSeries(o.after, lset)
		if o.after == "" {
			found = "targets that " + o.before + " loses"
		}
		if found == "" {
			collisions = append(collisions, rt.detectCollision(lset, sent))
		} else {
			cause = found
			dropping = append(dropping, o.before)
		}
	}
	if len(collisions) == 0 {
		return cause
	}

	for _, id := range dropping {
		r.plan.addUncomputed(id, []string{Series}, "%s: further series may be dropped, which cannot be told apart from "+
			"those of other sources; divvy fleet top %s shows its samples.", id, id)
	}
	return collisions[0]
}

func (r router) findRoute(source, writer string) *route {
	rt, ok := r.routes[[2]string{source, writer}]
	if !ok {
		rt = &route{
			plan:    r.plan,
			graph:   r.after,
			writer:  writer,
			applied: map[string]bool{},
			pending: map[*rules.Rule]*relabel.Config{},
			sent:    map[uint64]uint64{},
		}
		if !rt.collectRules(r.before, source) {
			rt = nil
		} else {
			rt.successor = r.after.findSuccessor(r.before[writer])
		}
		r.routes[[2]string{source, writer}] = rt
	}
	return rt
}

// countSeries counts the series that would be dropped, aggregated or renamed.
func (p *Plan) countSeries(running State) {
	dropped, aggregated := seriesTally{}, seriesTally{}
	outputs := map[outputKey]bool{}
	renamed, extended := seriesTally{}, seriesTally{}
	for _, s := range running.Series {
		p.Series += int64(s.Total)
		if len(s.Series) < s.Total {
			p.addNote("The numbers of series are estimated from a sample.")
		}

		weight := float64(s.Total) / float64(len(s.Series))
		limited := limitedTargets{}
		changes := map[uint64]seriesChange{} // of the series that remain
		for _, lset := range s.Series {
			change := p.router.findChange(s.Component, lset)
			if cause := cmp.Or(p.router.findCause(s.Component, lset), change.droppedBy); cause != "" {
				dropped.add(cause, lset, weight)
			} else if rule := p.router.findReplacer(s.Component, lset); rule != nil {
				aggregated.add(rule.name, lset, weight)
				outputs[outputKey{s.Component, labels.NewBuilder(lset).Del(rule.Without...).Labels().Hash()}] = true
			} else {
				limited.add(p.router, s.Component, lset)
				changes[lset.Hash()] = change
			}
		}

		limited.countDropped(weight, func(cause string, lset telemetry.Labels) {
			dropped.add(cause, lset, weight)
			p.limited[cause] = append(p.limited[cause], lset)
			delete(changes, lset.Hash())
		})

		for _, lset := range s.Series {
			if change := changes[lset.Hash()]; change.renamedBy != "" {
				renamed.add(change.renamedBy, lset, weight)
			} else if change.extendedBy != "" {
				extended.add(change.extendedBy, lset, weight)
			}
		}
	}

	p.Renamed = renamed.listCauses()
	p.Extended = extended.listCauses()
	p.Dropped = dropped.listCauses()
	p.Aggregated = aggregated.listCauses()

	// The number of distinct outputs cannot be scaled up from a sample.
	if !running.IsSampled() {
		p.Aggregates = int64(len(outputs))
	}
}

// An outputKey identifies an aggregate that a writer sends.
type outputKey struct {
	writer string
	hash   uint64
}

// A seriesTally counts series by cause and metric name.
type seriesTally map[string]map[string]float64

func (t seriesTally) add(cause string, lset telemetry.Labels, weight float64) {
	if t[cause] == nil {
		t[cause] = map[string]float64{}
	}
	t[cause][lset.Get(model.MetricNameLabel)] += weight
}

// listCauses returns the counts, the largest first.
func (t seriesTally) listCauses() []SeriesDrop {
	list := []SeriesDrop{}
	for cause, metrics := range t {
		d := SeriesDrop{Cause: cause, Metrics: map[string]int64{}}
		sum := 0.0
		for name, n := range metrics {
			d.Metrics[name] = int64(math.Round(n))
			sum += n
		}
		d.Series = int64(math.Round(sum))
		list = append(list, d)
	}

	slices.SortFunc(list, func(a, b SeriesDrop) int {
		return cmp.Or(cmp.Compare(b.Series, a.Series), cmp.Compare(a.Cause, b.Cause))
	})
	return list
}
