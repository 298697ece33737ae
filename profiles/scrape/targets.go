package scrape

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A targetDigest identifies the set of targets of a pool. It is guarded by Pool.mu.
type targetDigest struct {
	digest  owner.SetDigest
	changed time.Time // when digest last changed
}

// updateDigestLocked recomputes the digest of the targets. The caller must hold mu.
func (p *Pool) updateDigestLocked(now time.Time) {
	var digest owner.SetDigest
	for _, key := range p.order {
		digest = digest.Add(key)
	}
	if digest != p.targetSet.digest || p.targetSet.changed.IsZero() {
		p.targetSet = targetDigest{digest: digest, changed: now}
	}
}

// TargetSummary returns a summary of the target set. It is cheap. The caller fills in Component and
// Clustered.
func (p *Pool) TargetSummary() status.TargetSummary {
	p.mu.Lock()
	defer p.mu.Unlock()
	return status.TargetSummary{
		Count:    len(p.order),
		Digest:   p.targetSet.digest,
		Interval: p.set.cfg.Interval,
		Changed:  p.targetSet.changed,
	}
}

// Discovered returns the labels of a target as passed to SetTargets, with secrets redacted, or
// false if there is no such target.
func (p *Pool) Discovered(key owner.Key) (telemetry.Labels, bool) {
	lset, ok := p.Origins(func(k owner.Key) bool { return k == key })[key]
	return lset, ok
}

// Origins is like Discovered for all targets whose key satisfies wanted.
func (p *Pool) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	p.mu.Lock()
	discovered := p.discovered
	cfg := &p.set.cfg
	p.mu.Unlock()

	origins := map[owner.Key]telemetry.Labels{}
	for _, f := range discovered {
		if key := targetKey(cfg, f); wanted(key) {
			origins[key] = status.HideLabels(f)
		}
	}
	return origins
}
