package scrape

import (
	"fmt"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
)

// checkQuarantine returns an error if the profile of j is set aside, and otherwise the target to watch, or nil.
func (j *job) checkQuarantine() (*quarantine.Target, error) {
	cfg := &j.set.cfg
	if !cfg.Quarantine.IsActive(j.isNew) {
		return nil, nil
	}

	// Several nodes read an unshared target at once, which must not count as several strikes.
	node := ""
	if cfg.Lease == nil {
		node = cfg.Self
	}

	settings := fmt.Sprintln(node, j.key, j.req.url, cfg.Interval, cfg.Timeout)
	target := quarantine.Target{Key: uint64(owner.StringKey(settings)), Name: j.req.redactedURL}
	if isWatched, err := cfg.Quarantine.Check(target, j.isNew); !isWatched {
		return nil, err
	}
	return &target, nil
}
