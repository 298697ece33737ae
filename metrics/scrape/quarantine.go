package scrape

import (
	"fmt"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// checkQuarantineLocked returns an error if the target of j is set aside. If its response must be watched, it
// sets j.watch. The caller must hold the pool's mu.
func (j *job) checkQuarantineLocked(d schedule.Due) (err error) {
	q := j.set.cfg.Quarantine
	isNew := j.size == 0 || j.returned || d.From != "" || d.CaughtUp
	if !q.IsActive(isNew) {
		return nil
	}

	j.watch, err = q.Check(j.describeForQuarantine(), isNew)
	return err
}

// describeForQuarantine returns the target of j. Its key has the settings that could make a page harmless.
func (j *job) describeForQuarantine() quarantine.Target {
	cfg := &j.set.cfg
	rules := cfg.Rules
	rules.Limits.Room = 0 // depends on the node

	// Several nodes read an unshared target at once, which must not count as several strikes.
	node := j.id.localNode
	if cfg.Lease == nil {
		node = cfg.Self
	}

	settings := fmt.Sprintln(node, j.id.key, j.id.url, j.id.Interval, j.id.Timeout, rules,
		cfg.Protocols, cfg.Compression, cfg.NativeHistograms, cfg.ClassicHistograms, cfg.ConvertToNHCB)
	return quarantine.Target{Key: uint64(owner.StringKey(settings)), Name: j.id.Shown, Interval: j.id.Interval}
}
