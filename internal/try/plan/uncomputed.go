package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/internal/try/sandbox"
)

// The units of data.
const (
	Series     = "series"
	Lines      = "lines"
	Spans      = "spans"
	LogRecords = "log records"
	DataPoints = "data points"
	Profiles   = "profiles"
)

// ItemUnits are the units other than series.
var ItemUnits = []string{Lines, Spans, LogRecords, DataPoints, Profiles}

// An Uncomputed is a change, or a part of the fleet, for which the effect is not known.
type Uncomputed struct {
	Component string   `json:"component,omitempty"`
	Units     []string `json:"units,omitempty"` // of the data that may be dropped
	Reason    string   `json:"reason"`
}

// IsComputed reports whether all effects on a unit are known.
func (p *Plan) IsComputed(unit string) bool {
	return !slices.ContainsFunc(p.Uncomputed, func(u Uncomputed) bool { return slices.Contains(u.Units, unit) })
}

func (p *Plan) addUncomputed(id string, units []string, format string, args ...any) {
	p.Uncomputed = append(p.Uncomputed, Uncomputed{id, units, fmt.Sprintf(format, args...)})
}

// listUncomputed sets p.Uncomputed, apart from the failures of ReplaySamples.
func (p *Plan) listUncomputed(running State, before, after graph) {
	for _, gap := range p.gaps {
		p.addUncomputed("", []string{Series}, "%s", gap)
	}
	for _, reason := range running.describeSilent() {
		p.addUncomputed("", []string{Series}, "%s", reason)
	}

	for _, id := range slices.Sorted(maps.Keys(after)) {
		if p.isChanged(before[id], after[id]) {
			p.checkComponent(before[id], after[id], after)
		}
		p.checkTargets(before[id], after[id], running.SharesDiscovery)
	}

	for _, c := range p.Changes {
		isFetchedModule := strings.HasPrefix(c.Component, "import.http.") || strings.HasPrefix(c.Component, "import.git.")
		if isFetchedModule || c.Component == "remotecfg" {
			p.addUncomputed(c.Component, append([]string{Series}, ItemUnits...),
				"%s: the components that it fetches are not known; run plan with a local copy of them.", c.Component)
		}
	}

	for _, id := range p.sources {
		if slices.Contains(before.listUnits(before[id]), Series) {
			p.addUncomputed(id, []string{Series}, "%s: the effect on the series that come from its data is not "+
				"computed; check it with divvy try --until.", id)
		}
	}
	for _, t := range slices.Concat(p.Lost, p.Relabeled) {
		p.checkLostTarget(before[t.Component])
	}
}

// checkUnknownModule names a module that cannot be evaluated here, if it has other arguments.
func (p *Plan) checkUnknownModule(id string) {
	isNamed := slices.ContainsFunc(p.Uncomputed, func(u Uncomputed) bool { return u.Component == id })
	if p.hasChange(id) && !isNamed {
		p.addUncomputed(id, append([]string{Series}, ItemUnits...),
			"%s: the effect of its arguments is not computed; run plan with a local copy of its module.", id)
	}
}

// isChanged reports whether a component is new or has another text.
func (p *Plan) isChanged(old, c *Component) bool {
	if old == nil || p.hasChange(findRoot(c.ID)) {
		return true
	}
	return c.ID != findRoot(c.ID) && old.Fingerprint != c.Fingerprint
}

// computedArguments are the arguments whose effect is computed, or that do not decide which data is sent.
var computedArguments = []string{
	"forward_to", "output", "targets", "job_name", "series_limit", "sample_limit", "scrape_interval", "clustering",
}

// checkComponent names a changed component, unless its effect is computed.
func (p *Plan) checkComponent(old, c *Component, after graph) {
	switch c.Kind {
	case "discovery.relabel", "prometheus.relabel", "prometheus.aggregate", "prometheus.remote_write":
		return
	}

	if isReplayed(c) {
		return
	}

	units := after.listUnits(c)
	what := strings.Join(p.listOtherArguments(c), ", ")
	switch {
	case old == nil && c.Kind == "prometheus.scrape":
	case old == nil && !after.hasSenders(c.ID):
		p.addUncomputed(c.ID, nil, "%s is new, so its data is not known.", c.ID)
	case old == nil && len(c.ForwardTo) == 0: // a destination
	case old == nil, c.ID != findRoot(c.ID):
		p.addUncomputed(c.ID, units, "%s: its effect is not computed; try the change on one node first.", c.ID)
	case what != "":
		p.addUncomputed(c.ID, units, "%s: the effect of %s is not computed; try the change on one node first.", c.ID, what)
	}
}

// listOtherArguments returns the changed arguments of a component whose effect is not computed.
func (p *Plan) listOtherArguments(c *Component) (names []string) {
	readsTargets := strings.HasSuffix(c.Kind, ".scrape") || strings.HasPrefix(c.Kind, "loki.source.")
	for _, change := range p.Changes {
		name, _, _ := strings.Cut(change.Argument, " ")
		isComputed := slices.Contains(computedArguments, name) && (name != "targets" || readsTargets)
		if change.Component != c.ID || isDestinationAddress(c.Kind, change.Argument) {
			continue
		}

		if !isComputed || strings.HasPrefix(c.Kind, "pyroscope.") {
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// isDestinationAddress reports whether an argument is the URL or the name of a destination. These drop
// nothing, and findOrphans covers their queues.
func isDestinationAddress(kind, argument string) bool {
	if strings.HasPrefix(kind, "otelcol.exporter.") {
		addresses := []string{"client > endpoint", "traces_endpoint", "logs_endpoint", "metrics_endpoint"}
		return slices.Contains(addresses, argument)
	}

	block, name, _ := strings.Cut(argument, " > ")
	isEndpoint := strings.HasSuffix(kind, ".write") && strings.HasPrefix(block, "endpoint")
	return isEndpoint && (name == "url" || name == "name")
}

// checkTargets names a scrape whose changes cannot be applied to the series of each target.
func (p *Plan) checkTargets(old, c *Component, sharesDiscovery bool) {
	if c.Kind != "prometheus.scrape" {
		return
	}

	isOwn := func(t TargetChange) bool { return t.Component == c.ID }
	if !hasNewLimits(old, c) && !slices.ContainsFunc(p.Lost, isOwn) {
		return
	}
	if sharesDiscovery || c.honoursLabels || (old != nil && p.router.before.hidesTargets(old)) {
		p.addUncomputed(c.ID, []string{Series}, "%s: the effect of its limits or lost targets is not computed, because "+
			"not all series can be matched with their targets; divvy fleet targets shows their sizes.", c.ID)
	}
}

// checkLostTarget names a source of lines or profiles that loses or relabels a target.
func (p *Plan) checkLostTarget(source *Component) {
	if source == nil || source.Kind == "prometheus.scrape" {
		return
	}

	reason := source.ID + ": the effect of its lost or relabelled targets is not computed; " +
		"divvy fleet volume shows how much they send."
	if !slices.ContainsFunc(p.Uncomputed, func(u Uncomputed) bool { return u.Reason == reason }) {
		p.addUncomputed(source.ID, p.router.before.listUnits(source), "%s", reason)
	}
}

func isReplayed(c *Component) bool {
	return sandbox.CanReplay(c.Kind) && (strings.HasPrefix(c.Kind, "loki.") || strings.HasPrefix(c.Kind, "otelcol."))
}

func (g graph) hasSenders(id string) bool {
	for _, c := range g {
		if slices.Contains(c.ForwardTo, id) {
			return true
		}
	}
	return false
}

// listUnits returns the units of the data that a component may affect.
func (g graph) listUnits(c *Component) (units []string) {
	isInput := len(c.ForwardTo) == 0 && !g.hasSenders(c.ID) // other components read its exports
	for id, other := range g {
		if g.reaches(c.ID, id) || (isInput && mayRead(other, c)) {
			units = append(units, g.listOwnUnits(other)...)
		}
	}

	slices.Sort(units)
	return slices.Compact(units)
}

// listOwnUnits returns the units that a component receives or sends. It returns all units of its family
// if they are not known.
func (g graph) listOwnUnits(c *Component) (units []string) {
	all := unitsByFamily[findFamily(c)]
	if findFamily(c) != "otelcol" {
		return all
	}

	for _, sender := range g {
		sent := sender.OutputUnits[c.ID]
		if len(sent) == 0 && slices.Contains(sender.ForwardTo, c.ID) {
			return all
		}
		units = append(units, sent...)
	}
	for _, sent := range c.OutputUnits {
		units = append(units, sent...)
	}

	if len(units) == 0 {
		return all
	}
	return units
}

// mayRead reports whether a component may use the exports of one that handles no data itself.
func mayRead(c, input *Component) bool {
	switch findFamily(input) {
	case "discovery":
		return len(c.Targets) > 0
	case "local", "remote":
		return true
	}
	return false
}

var unitsByFamily = map[string][]string{
	"prometheus": {Series},
	"loki":       {Lines},
	"otelcol":    {Spans, LogRecords, DataPoints},
	"pyroscope":  {Profiles},
}

func findFamily(c *Component) string {
	family, _, _ := strings.Cut(c.Kind, ".")
	return family
}
