package plan

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/telemetry/live"
)

// A coverage is how much a plan knows about the effect of an edit.
type coverage int

const (
	notCovered coverage = iota // it may drop or change any data of the component
	keepsData                  // its effect is not computed, but it does not decide which data is sent
	computed
)

// computedArguments are the arguments whose effect the model computes, by component type. A replay
// covers further types. Every other argument is listed as not computed.
var computedArguments = map[string][]string{
	"discovery.relabel":       {"targets", "rule"},
	"prometheus.aggregate":    {"rule", "interval", "delay"},
	"prometheus.relabel":      {"rule"},
	"prometheus.remote_write": {"external_labels", "endpoint > write_relabel_config"},
	"prometheus.scrape":       {"targets", "job_name", "series_limit", "sample_limit"},
}

// tuningArguments decide how often, in which batches or with which resources data is handled.
var tuningArguments = []string{
	"scrape_interval", "refresh_interval", "sync_period", "poll_frequency", "file_watch", "file_match > sync_period",
	"max_cache_size", "cache_ttl", "debug_metrics", "scrape_failure_log_file", "enable_compression",
	"endpoint > batch_wait", "endpoint > batch_size", "endpoint > min_backoff_period", "endpoint > max_backoff_period",
	"endpoint > queue_config > capacity", "endpoint > queue_config > min_shards", "endpoint > queue_config > max_shards",
	"endpoint > queue_config > max_samples_per_send", "endpoint > queue_config > batch_send_deadline",
	"endpoint > queue_config > min_backoff", "endpoint > queue_config > max_backoff",
	"endpoint > metadata_config > send_interval", "endpoint > metadata_config > max_samples_per_send",
	"wal > truncate_frequency", "sending_queue > num_consumers",
}

// findCoverage classifies an edit of c.
func (p *Plan) findCoverage(c *Component, e edit) coverage {
	isTraced := slices.Contains([]string{"prometheus", "loki", "otelcol"}, findFamily(c))
	readsLogs := c.declared.Role.IsSource() && c.declared.Data == live.Logs && e.isIn("targets")

	switch {
	case isTraced && e.isIn("forward_to", "output"):
		return computed
	case e.isIn(tuningArguments...), isDestinationAddress(c.Kind, e), isRaisedTimeout(e):
		return keepsData
	case c.isUnknown, p.needsMissingValue(e), c.lacksLabels && e.isIn("external_labels", "clustering"):
		return notCovered
	case needsRealTraffic(c.Kind, e):
		return notCovered
	case strings.Contains(e.path, "stage.metrics"): // a replay does not compare the node's own metrics
		return keepsData
	case isReplayed(c), readsLogs, e.isIn(computedArguments[c.Kind]...):
		return computed
	case e.isIn("clustering > enabled") && p.router.after.hasCommonWork(c):
		return keepsData // findUnshared reports the removal
	}
	return notCovered
}

// needsRealTraffic reports whether an edit takes effect only with the volume, timing or request headers
// of real traffic, which a sample lacks.
func needsRealTraffic(kind string, e edit) bool {
	return kind == "otelcol.processor.memory_limiter" || e.isIn("num_traces", "decision_wait", "decision_cache",
		"max_streams", "max_stale", "max_staleness", "metadata_keys", "metadata_cardinality_limit",
		"aggregation_cardinality_limit", "metrics_expiration", "store")
}

// isDestinationAddress reports whether an edit adds a destination, or changes its URL or name. These
// drop nothing, and findOrphans covers their queues.
func isDestinationAddress(kind string, e edit) bool {
	if strings.HasPrefix(kind, "otelcol.exporter.") {
		return e.isIn("client > endpoint", "traces_endpoint", "logs_endpoint", "metrics_endpoint")
	}

	isAdded := e.path == "endpoint" && e.after != ""
	return strings.HasSuffix(kind, "write") && (isAdded || e.isIn("endpoint > url", "endpoint > name"))
}

// isRaisedTimeout reports whether an edit gives requests at least the time that they had.
func isRaisedTimeout(e edit) bool {
	if !e.isIn("scrape_timeout", "endpoint > remote_timeout", "client > timeout") {
		return false
	}

	const shortestDefault = "10s"
	before, beforeErr := time.ParseDuration(cmp.Or(strings.Trim(e.before, `"`), shortestDefault))
	after, afterErr := time.ParseDuration(cmp.Or(strings.Trim(e.after, `"`), shortestDefault))
	return beforeErr == nil && afterErr == nil && after >= before
}

// needsMissingValue reports whether the new value of an argument depends on one that only the nodes have.
func (p *Plan) needsMissingValue(e edit) bool {
	return slices.ContainsFunc(p.missing, func(expression string) bool {
		isKept := e.isIn("targets", "external_labels") && strings.Contains(e.before, expression) // see keepHostValues
		return strings.Contains(e.after, expression) && !isKept
	})
}

// checkArguments names the changed arguments of a component whose effect is not computed.
func (p *Plan) checkArguments(c *Component) {
	edits := map[coverage][]edit{}
	for _, e := range c.edits {
		level := p.findCoverage(c, e)
		edits[level] = append(edits[level], e)
	}

	if list := edits[notCovered]; len(list) > 0 {
		remedy := "try the change on one node first"
		if c.isUnknown || slices.ContainsFunc(list, p.needsMissingValue) {
			remedy = "set the node's variables, or " + remedy
		}
		p.addUncomputed(c.ID, p.listAffectedUnits(c), "%s: the effect of %s is not computed; %s.", c.ID, joinPaths(list), remedy)
	}
	if list := edits[keepsData]; len(list) > 0 {
		p.addUncomputed(c.ID, nil, "%s: the effect of %s is not computed; the plan assumes that no data is dropped.",
			c.ID, joinPaths(list))
	}
}

// listAffectedUnits returns the units that a component affects in either configuration.
func (p *Plan) listAffectedUnits(c *Component) []string {
	units := p.router.after.listUnits(c)
	if c.predecessor != nil {
		units = append(units, p.router.before.listUnits(c.predecessor)...)
	}

	slices.Sort(units)
	return slices.Compact(units)
}

// checkComponent names a changed component, unless its effect is computed.
func (p *Plan) checkComponent(c *Component) {
	after := p.router.after
	isNew := c.predecessor == nil
	hasText := c.ID == findRoot(c.ID) && !isNew && c.predecessor.ID == findRoot(c.predecessor.ID)
	hasOnlyRules := slices.Contains(computedArguments[c.Kind], "rule") || isReplayed(c)
	isIncomplete := c.isUnknown || p.needsMissingValue(edit{after: c.text.String()})

	switch {
	case hasText:
		p.checkArguments(c)
	case hasOnlyRules && !isIncomplete:
	case isNew && !after.hasSenders(c.ID):
		p.addUncomputed(c.ID, nil, "%s is new, so its data is not known.", c.ID)
	case isNew && len(c.ForwardTo) == 0: // a destination
	default:
		p.addUncomputed(c.ID, p.listAffectedUnits(c), "%s: its effect is not computed; try the change on one node first.", c.ID)
	}

	if isReplayed(c) && !isNew {
		p.checkSenders(c)
	}
}

// checkSenders names a changed component that gets data of which there is no sample.
func (p *Plan) checkSenders(c *Component) {
	before, after := p.router.before, p.router.after
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if !canSample(before[id]) && slices.Contains(after.listReplayed(id), c.ID) {
			p.addUncomputed(c.ID, p.listAffectedUnits(c),
				"%s: the effect on the data of %s is not computed, because it cannot be sampled; use divvy try.", c.ID, id)
		}
	}

	isSender := func(id string) bool { return after.reaches(id, c.ID) }
	if !slices.ContainsFunc(p.sources, isSender) {
		p.addUncomputed(c.ID, nil, "%s: its effect is not computed, because no sampled source sends to it.", c.ID)
	}
}

// checkUnseenData names a changed or removed component whose data is neither sampled nor among the
// series that the fleet sends.
func (p *Plan) checkUnseenData(old *Component) {
	before, after := p.router.before, p.router.after
	c := after.findSuccessor(old)
	units := before.listUnits(old)
	isComputed := func(e edit) bool { return p.findCoverage(c, e) == computed }

	switch family := findFamily(old); {
	case family == "prometheus" && slices.Contains(units, DataPoints):
		if c == nil || slices.ContainsFunc(c.edits, isComputed) {
			p.addUncomputed(old.ID, units, "%s: the effect on the series that become OTLP data points is not computed; "+
				"check it with divvy try --until.", old.ID)
		}
	case c != nil:
	case family == "pyroscope", family == "faro", family == "mimir", old.Kind == "loki.rules.kubernetes":
		p.addUncomputed(old.ID, units, "%s: the effect of its removal is not computed.", old.ID)
	}
}

// findSuccessor returns the new version of a running component, or nil.
func (g graph) findSuccessor(old *Component) *Component {
	if c := g[old.ID]; c != nil {
		return c
	}

	for _, id := range slices.Sorted(maps.Keys(g)) {
		if g[id].predecessor == old {
			return g[id]
		}
	}
	return nil
}

// checkSettings names the changed blocks that are not components, and that may affect data.
func (p *Plan) checkSettings() {
	for _, c := range p.Changes {
		sendsOwnLog := c.Component == "logging" && strings.Contains(c.Argument+c.Before+c.After, "write_to")
		switch {
		case fetchesComponents(c.Component):
			p.addUncomputed(c.Component, allUnits,
				"%s: the components that it fetches are not known; run plan with a local copy of them.", c.Component)
		case strings.HasPrefix(c.Component, "declare.") && strings.HasSuffix(c.Argument, " > default"):
			p.addUncomputed(c.Component, p.router.after.listModuleUnits(),
				"%s: the effect of %s is not computed; try the change on one node first.", c.Component, c.Argument)
		case c.Component == "http", c.Component == "tracing", sendsOwnLog:
			p.addUncomputed(c.Component, nil, "%s: its effect is not computed; the plan assumes that no data is dropped.",
				c.Component)
		}
	}
}

func fetchesComponents(id string) bool {
	return strings.HasPrefix(id, "import.http.") || strings.HasPrefix(id, "import.git.") || id == "remotecfg"
}

// listModuleUnits returns the units that the components in modules may affect.
func (g graph) listModuleUnits() (units []string) {
	for id, c := range g {
		if id != findRoot(id) {
			units = append(units, g.listUnits(c)...)
		}
	}

	slices.Sort(units)
	return slices.Compact(units)
}
