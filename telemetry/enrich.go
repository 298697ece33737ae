package telemetry

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// This file finds the target that a series or log stream comes from, and adds the target's
// labels to it.
//
//	series labels ─► values to match ─► target with the same values ─► merged labels
//
// Invariant: this code is pure. A series without a matching target keeps its labels.

// EnrichConfig specifies how series are matched to targets, and which labels are copied.
type EnrichConfig struct {
	Targets []Target
	Match   map[string]string // target label name -> series label name; all values must be equal
	Copy    []string          // target labels to copy; empty: all
	Visible bool              // if Copy is empty, skip labels starting with __, which metrics receivers reject
}

// An EnrichIndex maps the values of the match labels to targets. It is immutable.
type EnrichIndex struct {
	match      []string // labels of series, in the order of the key
	copyNames  []string
	publicOnly bool
	byKeys     map[string]Target
}

// NewEnrichIndex returns the index for cfg. If several targets have equal values, the last one wins.
func NewEnrichIndex(cfg EnrichConfig) *EnrichIndex {
	x := &EnrichIndex{
		copyNames:  cfg.Copy,
		publicOnly: cfg.Visible,
		byKeys:     make(map[string]Target, len(cfg.Targets)),
	}

	names := slices.Sorted(maps.Keys(cfg.Match))
	for _, name := range names {
		x.match = append(x.match, cfg.Match[name])
	}

	for _, t := range cfg.Targets {
		if k, ok := buildKey(t, names); ok {
			x.byKeys[k] = t
		}
	}
	return x
}

// buildKey encodes the values of names as a map key, or returns false if one is missing.
func buildKey(lset Labels, names []string) (string, bool) {
	var out []byte
	for _, name := range names {
		value := lset.Get(name)
		if value == "" {
			return "", false
		}
		out = append(binary.AppendUvarint(out, uint64(len(value))), value...)
	}
	return string(out), len(out) > 0
}

// Labels returns lset with the labels of its target, which replace labels of the same name. It
// never drops a series, so the second result is always true.
func (i *EnrichIndex) Labels(lset Labels) (Labels, bool) {
	k, ok := buildKey(lset, i.match)
	if !ok {
		return lset, true
	}
	target, found := i.byKeys[k]
	if !found {
		return lset, true
	}

	b := labels.NewBuilder(lset)
	target.Range(func(l labels.Label) {
		isHidden := i.publicOnly && strings.HasPrefix(l.Name, "__")
		isCopiedByDefault := len(i.copyNames) == 0 && !isHidden
		if isCopiedByDefault || slices.Contains(i.copyNames, l.Name) {
			b.Set(l.Name, l.Value)
		}
	})
	return b.Labels(), true
}
