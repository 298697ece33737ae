// Package enrich finds the target that a series or a stream of lines comes from, and gives
// it the target's labels.
//
//	labels of a series ─► values of some ─► target with the same values ─► its labels, too
//
// Invariant: this package is pure. What has no target keeps its labels.
package enrich

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// Config says which labels make a target that of a series, and which ones it gives.
type Config struct {
	Targets []telemetry.Target
	Match   map[string]string // from labels of targets to those of series; all must be equal
	Copy    []string          // labels that series get; empty: all that the target has
	Visible bool              // all but those that begin with __, which receivers of metrics refuse
}

// An Index has targets by the values that series are looked up by. It is not changed.
type Index struct {
	match      []string // labels of series, in the order of the key
	copyNames  []string
	publicOnly bool
	byKeys     map[string]telemetry.Target
}

// New returns the index of cfg. Of targets with equal values the last one counts.
func New(cfg Config) *Index {
	x := &Index{copyNames: cfg.Copy, publicOnly: cfg.Visible, byKeys: make(map[string]telemetry.Target, len(cfg.Targets))}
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

// buildKey returns the values of names as one text, or false if one is missing.
func buildKey(lset telemetry.Labels, names []string) (string, bool) {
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

// Labels returns lset with the labels of its target, which replace others of the same name.
// It never drops anything.
func (x *Index) Labels(lset telemetry.Labels) (telemetry.Labels, bool) {
	k, ok := buildKey(lset, x.match)
	if !ok {
		return lset, true
	}
	target, found := x.byKeys[k]
	if !found {
		return lset, true
	}
	b := labels.NewBuilder(lset)
	target.Range(func(l labels.Label) {
		if len(x.copyNames) == 0 && !(x.publicOnly && strings.HasPrefix(l.Name, "__")) || slices.Contains(x.copyNames, l.Name) {
			b.Set(l.Name, l.Value)
		}
	})
	return b.Labels(), true
}
