package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/try/sandbox"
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

var allUnits = append([]string{Series}, ItemUnits...)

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
	reason := fmt.Sprintf(format, args...)
	if !slices.ContainsFunc(p.Uncomputed, func(u Uncomputed) bool { return u.Reason == reason }) {
		p.Uncomputed = append(p.Uncomputed, Uncomputed{id, units, reason})
	}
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
		if p.isChanged(before[id], after[id]) && before[id] != after[id] {
			p.checkComponent(after[id])
			p.checkTargetSettings(after[id])
		}
		p.checkTargets(before[id], after[id], running.SharesDiscovery)
	}

	for _, id := range slices.Sorted(maps.Keys(before)) {
		p.checkUnseenData(before[id])
	}
	p.checkSettings()

	feedsSeries := func(id string) bool {
		return before[id] != nil && slices.Contains(before.listUnits(before[id]), Series)
	}
	for _, id := range p.sources {
		if slices.ContainsFunc(p.listChangesAfter(id, before, after), feedsSeries) {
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
		p.addUncomputed(id, allUnits,
			"%s: the effect of its arguments is not computed; run plan with a local copy of its module.", id)
	}
}

// isChanged reports whether a component is new, has another text, or uses changed rules.
func (p *Plan) isChanged(old, c *Component) bool {
	if old == nil || len(c.edits) > 0 || p.hasChange(findRoot(c.ID)) {
		return true
	}
	return c.ID != findRoot(c.ID) && old.Fingerprint != c.Fingerprint
}

// checkTargetSettings names a source whose targets get other reserved labels, such as the tenant.
func (p *Plan) checkTargetSettings(c *Component) {
	if c.predecessor == nil {
		return
	}

	for _, name := range targetSettings {
		for target, settings := range c.targetSettings {
			if old, ok := c.predecessor.targetSettings[target]; ok && old.Get(name) != settings.Get(name) {
				p.addUncomputed(c.ID, p.listAffectedUnits(c), "%s: some targets get another %s, whose effect is not "+
					"computed; try the change on one node first.", c.ID, name)
				break
			}
		}
	}
}

// checkTargets names a scrape whose changes cannot be applied to the series of each target.
func (p *Plan) checkTargets(old, c *Component, sharesDiscovery bool) {
	if c.Kind != "prometheus.scrape" {
		return
	}

	isOwn := func(t TargetChange) bool { return t.Component == c.ID }
	isRenamed := func(t TargetChange) bool {
		return isOwn(t) && p.router.relabeled[identifyTarget(t.Before)].renamedBy != ""
	}
	if !hasNewLimits(old, c) && !slices.ContainsFunc(p.Lost, isOwn) && !slices.ContainsFunc(p.Relabeled, isRenamed) {
		return
	}
	if sharesDiscovery || c.honoursLabels || (old != nil && p.router.before.hidesTargets(old)) {
		p.addUncomputed(c.ID, []string{Series}, "%s: the effect of its limits or changed targets is not computed, because "+
			"not all series can be matched with their targets; divvy fleet targets shows their sizes.", c.ID)
	}
}

// checkLostTarget names a source of lines or profiles that loses or relabels a target.
func (p *Plan) checkLostTarget(source *Component) {
	if source == nil || source.Kind == "prometheus.scrape" {
		return
	}

	p.addUncomputed(source.ID, p.router.before.listUnits(source), "%s: the effect of its lost or relabelled targets "+
		"is not computed; divvy fleet volume shows how much they send.", source.ID)
}

func isReplayed(c *Component) bool {
	return sandbox.CanReplay(c.declared)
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
	users := g.listUsers(c)
	for id, other := range g {
		if slices.ContainsFunc(users, func(user string) bool { return g.reaches(user, id) }) {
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

// listUsers returns c and the components that may use its exports, directly or through others.
func (g graph) listUsers(c *Component) []string {
	users := []string{c.ID}
	for i := 0; i < len(users); i++ {
		input := g[users[i]]
		if len(input.ForwardTo) > 0 || g.hasSenders(input.ID) {
			continue
		}

		// The references of a module are not known, and it may export the value.
		isInModule := input.ID != findRoot(input.ID)
		for id, other := range g {
			isReader := slices.Contains(input.readers, findRoot(id)) || (isInModule && mayRead(other, input))
			if isReader && !slices.Contains(users, id) {
				users = append(users, id)
			}
		}
	}
	return users
}

// mayRead reports whether a component may use the exports of one that handles no data itself.
func mayRead(c, input *Component) bool {
	switch findFamily(input) {
	case "discovery", "prometheus":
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
