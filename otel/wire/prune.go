package wire

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Pruner returns a batch without the items that isValid rejects in a batch of their own, and their
// number. kept is nil if no item remains.
type Pruner func(batch []byte, isValid func([]byte) bool) (kept []byte, removed int)

// Prune is the Pruner of the signal's requests.
func (s Signal) Prune(request []byte, isValid func([]byte) bool) ([]byte, int) {
	return s.findItems().prune(request, isValid)
}

// NewPruner returns the Pruner of other messages, in which the given fields lead to the items.
func NewPruner(fields ...protowire.Number) Pruner {
	return fieldPath(slices.Collect(slices.Chunk(fields, 1))).prune
}

func (p fieldPath) prune(message []byte, isValid func([]byte) bool) ([]byte, int) {
	kept := p.keepValid(message, isValid)
	items := p.countItems(kept)
	if items == 0 {
		kept = nil
	}
	return kept, p.countItems(message) - items
}

func (p fieldPath) keepValid(message []byte, isValid func([]byte) bool) (kept []byte) {
	p.walkFields(message, func(n protowire.Number, field, inner []byte) {
		enclose := func(content []byte) []byte {
			return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), content)
		}

		switch {
		case inner == nil || isValid(field):
			kept = append(kept, field...)
		case len(p) > 1:
			field = enclose(p[1:].keepValid(inner, func(part []byte) bool { return isValid(enclose(part)) }))
			if isValid(field) { // otherwise a field beside the path is invalid, such as a resource
				kept = append(kept, field...)
			}
		}
	})
	return kept
}
