package series

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// removeRuleOutputs removes the series that the receiver has computed. Rules may run elsewhere, so a colon
// in the name counts too, unless the series has the timestamp of a scrape.
func removeRuleOutputs(ours, theirs []*summary, rules map[string]bool) []*summary {
	type scrapes struct {
		instance    string
		first, last int64
	}
	scraped := map[scrapes]bool{}
	for _, s := range theirs {
		if s.name() == "up" {
			scraped[scrapes{s.instance(), s.first, s.last}] = true
		}
	}

	sent := collectValues(ours, nameLabel)
	return slices.DeleteFunc(theirs, func(s *summary) bool {
		name := s.name()
		isAlert := name == "ALERTS" || name == "ALERTS_FOR_STATE"
		looksRecorded := strings.Contains(name, ":") && !scraped[scrapes{s.instance(), s.first, s.last}]
		return !sent[name] && (isAlert || looksRecorded || rules[name])
	})
}

// removeTwins removes the series of other targets with the job and instance of a target that both sides have.
// The labels of the series "up" identify a target.
func removeTwins(ours, theirs []*summary) []*summary {
	ourTargets, theirTargets := listTargets(ours), listTargets(theirs)
	sent := indexByHash(ours)

	return slices.DeleteFunc(theirs, func(s *summary) bool {
		isOurs := func(target labels.Labels) bool {
			return slices.ContainsFunc(ourTargets[s.instance()], func(t labels.Labels) bool { return labels.Equal(t, target) })
		}
		targets := theirTargets[s.instance()]
		if sent[s.labels.Hash()] != nil || !slices.ContainsFunc(targets, isOurs) {
			return false
		}

		var source labels.Labels
		for _, target := range targets {
			if target.Len() > source.Len() && isSubset(target, s.labels) {
				source = target
			}
		}
		return !source.IsEmpty() && !isOurs(source)
	})
}

func listTargets(list []*summary) map[string][]labels.Labels {
	byInstance := map[string][]labels.Labels{}
	for _, s := range list {
		if s.name() == "up" {
			byInstance[s.instance()] = append(byInstance[s.instance()], removeLabels(s.labels, nameLabel))
		}
	}
	return byInstance
}

func indexByHash(list []*summary) map[uint64]*summary {
	index := make(map[uint64]*summary, len(list))
	for _, s := range list {
		index[s.labels.Hash()] = s
	}
	return index
}
