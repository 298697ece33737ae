package tailsampling

import (
	"iter"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// A decision is the result of sampling one trace.
type decision struct {
	isSampled  bool
	isExternal bool // the running processor has no entry with it, and finds it in its caches
	isPrivate  bool // not sent to the owner, because the owner has it already or it is based on a partial trace
}

// A decisionHistory holds at least the latest limit decisions, and at most twice as many.
type decisionHistory struct {
	limit      int
	young, old map[pcommon.TraceID]decision
}

func (h *decisionHistory) get(id pcommon.TraceID) (decision, bool) {
	if d, ok := h.young[id]; ok {
		return d, true
	}
	d, ok := h.old[id]
	return d, ok
}

// put adds a decision, or replaces one without changing its age.
func (h *decisionHistory) put(id pcommon.TraceID, d decision) {
	if _, ok := h.old[id]; ok {
		h.old[id] = d
		return
	}

	_, isYoung := h.young[id]
	needsGeneration := h.young == nil || len(h.young) >= h.limit
	if !isYoung && needsGeneration {
		h.old = h.young
		h.young = map[pcommon.TraceID]decision{}
	}
	h.young[id] = d
}

// all yields the decisions. The caller may replace them meanwhile.
func (h *decisionHistory) all() iter.Seq2[pcommon.TraceID, decision] {
	return func(yield func(pcommon.TraceID, decision) bool) {
		for _, generation := range []map[pcommon.TraceID]decision{h.old, h.young} {
			for id, d := range generation {
				if !yield(id, d) {
					return
				}
			}
		}
	}
}
