package pipeline

import (
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// stageForeach evaluates the collection of n and stages the template once for each
// item.
func (s *stage) stageForeach(n *node) {
	if n.pending != "" {
		return
	}

	v, ds := s.evaluator.evaluateForeach(n)
	s.reportOrWait(n, ds)
	if len(ds) > 0 {
		return
	}
	n.value = v

	seen := map[string]int{}
	for _, item := range v.Collection {
		id := itemID(v, item)
		seen[id]++

		f := &frame{
			plan:   n.Template,
			id:     joinID(n.id, fmt.Sprintf("foreach_%s_%d", id, seen[id])),
			path:   n.frame.path,
			vars:   map[string]any{v.Var: item},
			outer:  n.frame,
			caller: n,
		}
		n.children = append(n.children, f)
		s.stageNodes(f)
	}
}

// itemID returns a stable ID for an item of a collection, so that its components survive a reload.
// It uses the field that the id argument names, or else the item's value.
func itemID(v graph.ForeachArguments, item any) string {
	key := item
	if v.ID != "" {
		key = lookupField(item, v.ID)
	}

	switch key.(type) {
	case string, bool, int, int64, uint64, float64:
	default:
		return "0"
	}

	text := fmt.Sprint(key)
	if _, isText := key.(string); isText && v.HashStringID {
		h := fnv.New64a()
		h.Write([]byte(text))
		return fmt.Sprintf("%016x", h.Sum64())
	}
	return strings.Map(sanitizeIDRune, text)
}

// lookupField returns a field of an object, or of a capsule that converts to an object.
func lookupField(item any, name string) any {
	switch item := item.(type) {
	case map[string]any:
		return item[name]
	case syntax.ConvertibleIntoCapsule:
		var fields map[string]syntax.Value
		if err := item.ConvertInto(&fields); err != nil {
			return nil
		}
		if v, ok := fields[name]; ok {
			return v.Interface()
		}
	}
	return nil
}

// sanitizeIDRune replaces a rune that is invalid in an ID with an underscore.
func sanitizeIDRune(r rune) rune {
	switch {
	case r >= '0' && r <= '9', r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r == '_':
		return r
	}
	return '_'
}
