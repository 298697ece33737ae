package relabel

import (
	"hash/maphash"
	"strings"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// A ruleList is a list of rules, each with what its regular expression said of
// texts that it met lately. Matching is most of what a rule costs, and series
// have few different names and values in the labels that rules look at. It does
// what relabel.ProcessBuilder does. Any number of goroutines may use it.
type ruleList []compiledRule

// A compiledRule is one of them. It is not changed.
type compiledRule struct {
	*relabel.Config
	key   string      // equal for equal rules
	cache *matchCache // nil: the action matches nothing
}

// compileRules returns the program of rules. Those that were in before keep what
// they remember: after a reload most are the same, and all series come at once.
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

// findCache returns the memo of the rule with this key, or a new one.
func (p ruleList) findCache(key string) *matchCache {
	for _, r := range p {
		if r.key == key {
			return r.cache
		}
	}
	return newMatchCache(ruleCacheSize)
}

// isEqual reports whether p and q do the same.
func (p ruleList) isEqual(q ruleList) bool {
	for i := range min(len(p), len(q)) {
		if p[i].key != q[i].key {
			return false
		}
	}
	return len(p) == len(q)
}

// apply applies the rules and reports whether they keep the series.
func (p ruleList) apply(lb *labels.Builder) bool {
	for _, r := range p {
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
			lb.Set(v.target, v.result) // an empty one deletes the label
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

// A matchResult is what a rule makes of a text. It is not changed.
type matchResult struct {
	text    string
	matches bool // and the target of a replacement is a valid name
	target  string
	result  string
}

// matchSourceLabels returns the verdict on the values of the rule's source labels.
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

// maxCachedTextBytes is how long a text may be that is remembered, in bytes: a memo of
// labels that are whole documents would be large.
const maxCachedTextBytes = 1 << 10

// matchCached returns the verdict on text.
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

// matchText does what ask remembers.
func (r compiledRule) matchText(text string) *matchResult {
	v := &matchResult{text: text}
	switch r.Action {
	case relabel.Replace:
		r.expandReplacement(v)
	case relabel.LabelMap:
		if v.matches = r.Regex.MatchString(text); v.matches {
			v.result = r.Regex.ReplaceAllString(text, r.Replacement)
		}
	default:
		v.matches = r.Regex.MatchString(text)
	}
	return v
}

// expandReplacement fills in what a replacement does. Prometheus does not check the
// target's name in the simplest case, so that goes for us, too.
func (r compiledRule) expandReplacement(v *matchResult) {
	if v.text == "" && r.Regex == relabel.DefaultRelabelConfig.Regex && !strings.Contains(r.TargetLabel+r.Replacement, "$") {
		v.matches, v.target, v.result = true, r.TargetLabel, r.Replacement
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

// A matchCache holds verdicts by the hash of their texts. A newer one takes the place
// of another with the same hash, so it does not grow.
type matchCache struct {
	seed    maphash.Seed
	buckets []atomic.Pointer[matchResult]
}

// ruleCacheSize is how many texts a rule remembers at most.
const ruleCacheSize = 512

func newMatchCache(size int) *matchCache {
	return &matchCache{seed: maphash.MakeSeed(), buckets: make([]atomic.Pointer[matchResult], size)}
}

// findBucket returns where the verdict on text is, if there is one.
func (m *matchCache) findBucket(text []byte) *atomic.Pointer[matchResult] {
	return &m.buckets[maphash.Bytes(m.seed, text)%uint64(len(m.buckets))]
}
