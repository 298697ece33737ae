package scrape

import (
	"fmt"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
)

// checkQuarantine returns an error if any profile of j's target is set aside, because each of the others
// might end further processes. If the response must be watched, it sets j.watch.
func (j *job) checkQuarantine() error {
	q := j.set.cfg.Quarantine
	if !q.IsActive(j.isNew) {
		return nil
	}

	for _, req := range j.scrape.requests {
		watch, err := q.Check(j.describeForQuarantine(req.url, req.redactedURL), j.isNew)
		if err != nil {
			return err
		}
		if req.url == j.req.url {
			j.watch = watch
		}
	}
	return nil
}

// describeForQuarantine returns one profile of j's target.
func (j *job) describeForQuarantine(url, redactedURL string) quarantine.Target {
	cfg := &j.set.cfg

	// Several nodes read an unshared target at once, which must not count as several strikes.
	node := ""
	if cfg.Lease == nil {
		node = cfg.Self
	}

	settings := fmt.Sprintln(node, j.key, url, cfg.Interval, cfg.Timeout)
	return quarantine.Target{Key: uint64(owner.StringKey(settings)), Name: redactedURL, Interval: cfg.Interval}
}
