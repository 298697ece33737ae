package aggregate

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A process that stops saves its rules, as a JSON list, so that the next one changes over from them as a reload does.
func (s *storage) rulesName() string { return filepath.Join(filepath.Dir(s.name), "rules.v1") }

func (r *runner) saveRules() {
	if r.storage.disk == nil {
		return
	}

	content, err := json.Marshal(r.policy.Load().rules.all)
	if err == nil {
		err = atomicfile.Write(r.storage.disk, r.storage.rulesName(), content)
	}
	if err != nil {
		r.cfg.Log.Warn("cannot save the rules; if the next start changes them, series may count twice for five minutes", "err", err)
	}
}

// takeRules returns the saved rules, and removes them, because a crash would leave them out of date.
func (s *storage) takeRules() (rules []aggregation.Rule, ok bool) {
	if s.disk == nil {
		return nil, false
	}

	content, err := atomicfile.Read(s.disk, s.rulesName())
	if err != nil || errors.Join(s.disk.Remove(s.rulesName()), json.Unmarshal(content, &rules)) != nil {
		return nil, false
	}

	for _, rule := range rules {
		for i, m := range rule.Match {
			if m == nil || m.Type < labels.MatchEqual || m.Type > labels.MatchNotRegexp {
				return nil, false
			}

			rule.Match[i], err = labels.NewMatcher(m.Type, m.Name, m.Value)
			if err != nil {
				return nil, false
			}
		}
	}
	return rules, true
}

// loadRules makes the rules of the previous process the former ones, if they differ.
func (r *runner) loadRules() {
	stored, ok := r.storage.takeRules()

	r.mu.Lock()
	defer r.mu.Unlock()

	current := r.policy.Load().rules
	if ok && !r.isAsking && !areRulesEqual(stored, current.all) {
		previous := &policy{rules: newRuleList(stored), isStored: true}
		r.policy.Store(previous.replace(current, time.Now(), r.settings))
		r.inputs.markOutdated()
	}
}
