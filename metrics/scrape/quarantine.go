package scrape

import (
	"context"
	"fmt"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// checkQuarantineLocked returns an error if the target of j is set aside. If its response must be watched, it
// sets j.watched. The caller must hold the pool's mu.
func (j *job) checkQuarantineLocked(d schedule.Due) error {
	q := j.set.cfg.Quarantine
	isNew := j.size == 0 || j.returned || d.From != "" || d.CaughtUp
	if !q.IsActive(isNew) {
		return nil
	}

	target := j.describeForQuarantine()
	isWatched, err := q.Check(target, isNew)
	if isWatched {
		j.watched = &target
	}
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

// watchResponse records that j is about to read its response, if it is watched. A target that has sent
// nothing cannot end the process, so the wait for a slow one is not part of it.
func (j *job) watchResponse(ctx context.Context) (err error) {
	if j.watched != nil {
		j.survived, err = j.set.cfg.Quarantine.Watch(ctx, *j.watched)
	}
	return err
}

// endWatch records that the process has survived the response.
func (j *job) endWatch() {
	if j.survived != nil {
		j.survived()
	}
}
