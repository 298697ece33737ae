package pipeline

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// endingsID takes the place of a component's ID in an endingsRequest. No component has it, so 0.6.0 rejects
	// the request.
	endingsID = "endings-v1"

	// maxEndingRefs keeps a request below the limit of Env.Ask.
	maxEndingRefs = 2000

	// endingsTimeout is short, because a node that stops waits for the response.
	endingsTimeout = 2 * time.Second
)

// An endingsRequest asks a node for the keys of the targets whose series it does not continue.
type endingsRequest struct {
	Component string             `json:"component"`
	Targets   []status.TargetRef `json:"targets"`
}

// findEnded implements Env.FindEnded for the component id.
func (h *instanceHost) findEnded(id, node string, targets []status.TargetRef) (ended []owner.Key) {
	if node == "" {
		return h.store.findEnded(endingsRequest{id, targets})
	}

	isOverloaded := h.env.IsOverloaded != nil && h.env.IsOverloaded()
	if h.ask == nil || isOverloaded {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), endingsTimeout)
	defer cancel()

	for part := range slices.Chunk(targets, maxEndingRefs) {
		request, _ := json.Marshal(endingsRequest{id, part}) // numbers and strings cannot fail
		response, err := h.ask(ctx, node, endingsID, request)

		var keys []owner.Key
		if err != nil || json.Unmarshal(response, &keys) != nil {
			break // in doubt, the series continue
		}
		ended = append(ended, keys...)
	}
	return ended
}

// answerEndings responds to the endingsRequest of a peer.
func (st *store) answerEndings(request []byte) ([]byte, error) {
	var r endingsRequest
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}

	if t := st.currentTree(); t == nil || t.mayDiscover(r.Component) {
		r.Targets = nil
	}
	return json.Marshal(st.findEnded(r))
}

// mayDiscover reports whether id is in an item that a foreach block of t lacks. Its discovery may only be late.
func (t *tree) mayDiscover(id string) bool {
	hasComponent := func(item *frame) bool { return strings.HasPrefix(id, item.id+"/") }
	for module := path.Dir(id); module != "." && module != "/"; module = path.Dir(module) {
		if n := t.byID(module); n != nil && n.Role == graph.Foreach && !slices.ContainsFunc(n.children, hasComponent) {
			return true
		}
	}
	return false
}

// findEnded returns the keys of the targets whose series no component of this node continues.
func (st *store) findEnded(r endingsRequest) (ended []owner.Key) {
	t := st.currentTree()
	hasComponent := t.byID(r.Component) != nil
	own, isBuilt := st.findComponentAs[component.Continuer](r.Component)
	if hasComponent && !isBuilt {
		return nil
	}

	// If the component only lacks a target, its discovery may be late.
	targets := slices.DeleteFunc(slices.Clone(r.Targets), func(ref status.TargetRef) bool {
		return hasComponent && own.FindListing(ref) != status.Relabelled
	})

	for _, n := range t.nodes {
		if len(targets) == 0 {
			break
		}
		if c, ok := st.findComponentAs[component.Continuer](n.id); ok {
			targets = slices.DeleteFunc(targets, func(ref status.TargetRef) bool { return c.FindListing(ref) == status.Continued })
		}
	}

	for _, ref := range targets {
		ended = append(ended, ref.Key)
	}
	return ended
}
