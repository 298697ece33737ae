package relabel

import (
	"hash/maphash"
	"strings"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// A ruleList is a list of rules, each with a cache of recent regular expression matches. Matching
// dominates the cost of a rule, and the labels that rules read have few distinct names and values.
// The results are the same as with relabel.ProcessBuilder. It is safe for concurrent use.
type ruleList []compiledRule

// A compiledRule is one rule with its cache. Its fields are immutable.
type compiledRule struct {
	*relabel.Config
	key   string      // equal for equal rules
	cache *matchCache // nil: the action uses no regular expression
}

// compileRules returns the ruleList for rules. Rules that are also in before keep their caches:
// after a reload most rules are unchanged, and all series are resolved at once.
func compileRules(rules []*relabel.Config, before ruleList) ruleList {
	p := make(ruleList, len(rules))
	for i, c := range rules {
		p[i] = compiledRule{Config: c, key: rulesKey([]*relabel.Config{c})}
		switch c.Action {
		case relabel.Keep, relabel.Drop, relabel.Replace, relabel.LabelMap, relabel.LabelDrop, relabel.LabelKeep:
			p[i].cache = before.findCache(p[i].key)
		}
	}
	return p
}

// findCache returns the cache of the rule with this key, or a new one.
func (l ruleList) findCache(key string) *matchCache {
	for _, r := range l {
		if r.key == key {
			return r.cache
		}
	}
	return newMatchCache(ruleCacheSize)
}

// isEqual reports whether both lists have the same rules.
func (l ruleList) isEqual(q ruleList) bool {
	for i := range min(len(l), len(q)) {
		if l[i].key != q[i].key {
			return false
		}
	}
	return len(l) == len(q)
}

// apply applies the rules and reports whether they keep the series.
func (l ruleList) apply(lb *labels.Builder) bool {
	for _, r := range l {
		if !r.apply(lb) {
			return false
		}
	}
	return true
}

// apply applies one rule.
func (r compiledRule) apply(lb *labels.Builder) (keep bool) {
	switch r.Action {
	case relabel.Keep:
		return r.matchSourceLabels(lb).matches
	case relabel.Drop:
		return !r.matchSourceLabels(lb).matches
	case relabel.Replace:
		if v := r.matchSourceLabels(lb); v.matches {
			lb.Set(v.target, v.result) // an empty value deletes the label
		}
	case relabel.LabelMap:
		lb.Range(func(l labels.Label) {
			if v := r.matchCached([]byte(l.Name)); v.matches {
				lb.Set(v.result, l.Value)
			}
		})
	case relabel.LabelDrop, relabel.LabelKeep:
		lb.Range(func(l labels.Label) {
			if r.matchCached([]byte(l.Name)).matches == (r.Action == relabel.LabelDrop) {
				lb.Del(l.Name)
			}
		})
	default:
		return relabel.ProcessBuilder(lb, r.Config)
	}
	return true
}

// A matchResult is the result of matching a rule against a text. It is immutable.
type matchResult struct {
	text    string
	matches bool // and the target of a replacement is a valid name
	target  string
	result  string
}

// matchSourceLabels matches the joined values of the rule's source labels.
func (r compiledRule) matchSourceLabels(lb *labels.Builder) *matchResult {
	var buf [128]byte
	text := buf[:0]
	for i, name := range r.SourceLabels {
		if i > 0 {
			text = append(text, r.Separator...)
		}
		text = append(text, lb.Get(string(name))...)
	}
	return r.matchCached(text)
}

// maxCachedTextBytes is the length of the longest text that is cached, so that very large label
// values do not bloat the cache.
const maxCachedTextBytes = 1 << 10

// matchCached is like matchText, but uses the cache.
func (r compiledRule) matchCached(text []byte) *matchResult {
	bucket := r.cache.findBucket(text)
	if v := bucket.Load(); v != nil && v.text == string(text) {
		return v
	}

	v := r.matchText(string(text))
	if len(text) <= maxCachedTextBytes {
		bucket.Store(v)
	}
	return v
}

// matchText matches the regular expression against text and expands any replacement.
func (r compiledRule) matchText(text string) *matchResult {
	v := &matchResult{text: text}
	switch r.Action {
	case relabel.Replace:
		r.expandReplacement(v)
	case relabel.LabelMap:
		v.matches = r.Regex.MatchString(text)
		if v.matches {
			v.result = r.Regex.ReplaceAllString(text, r.Replacement)
		}
	default:
		v.matches = r.Regex.MatchString(text)
	}
	return v
}

// expandReplacement fills in the target and result of a replace action. Like Prometheus, it does
// not validate the target name in the simplest case.
func (r compiledRule) expandReplacement(v *matchResult) {
	isEmptyMatch := v.text == "" && r.Regex == relabel.DefaultRelabelConfig.Regex
	if isEmptyMatch && !strings.Contains(r.TargetLabel+r.Replacement, "$") {
		v.matches = true
		v.target = r.TargetLabel
		v.result = r.Replacement
		return
	}

	at := r.Regex.FindStringSubmatchIndex(v.text)
	if at == nil {
		return
	}

	v.target = string(r.Regex.ExpandString(nil, r.TargetLabel, v.text, at))
	v.result = string(r.Regex.ExpandString(nil, r.Replacement, v.text, at))
	v.matches = r.NameValidationScheme.IsValidLabelName(v.target)
}

// A matchCache is a fixed-size cache of results, indexed by the hash of their text. A new result
// replaces the one in its bucket.
type matchCache struct {
	seed    maphash.Seed
	buckets []atomic.Pointer[matchResult]
}

// ruleCacheSize is the number of buckets in the cache of a rule.
const ruleCacheSize = 512

func newMatchCache(size int) *matchCache {
	return &matchCache{seed: maphash.MakeSeed(), buckets: make([]atomic.Pointer[matchResult], size)}
}

// findBucket returns the bucket for text, which may hold the result for another text.
func (m *matchCache) findBucket(text []byte) *atomic.Pointer[matchResult] {
	return &m.buckets[maphash.Bytes(m.seed, text)%uint64(len(m.buckets))]
}
