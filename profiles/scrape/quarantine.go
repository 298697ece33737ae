package scrape

import (
	"context"
	"fmt"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
)

// checkQuarantine returns an error if any profile of j's target is set aside, because each of the others
// might end further processes. If the response must be watched, it sets j.watched.
func (j *job) checkQuarantine() error {
	q := j.set.cfg.Quarantine
	if !q.IsActive(j.isNew) {
		return nil
	}

	for _, req := range j.scrape.requests {
		target := j.describeForQuarantine(req.url, req.redactedURL)
		isWatched, err := q.Check(target, j.isNew)
		if err != nil {
			return err
		}
		if isWatched && req.url == j.req.url {
			j.watched = &target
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

// watchResponse records that j is about to read its response, if it is watched.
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
