package pipeline

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"path"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/printer"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// ComponentsAs yields the built components that implement T, such as component.Scraper, with their IDs,
// in evaluation order.
func (p *Pipeline) ComponentsAs[T any]() iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		for _, n := range p.store.currentTree().listComponents() {
			typed, ok := p.store.findComponentAs[T](n.id)
			if ok && !yield(n.id, typed) {
				return
			}
		}
	}
}

// ComponentAs returns the component with the given ID as a T, if it implements T.
func (p *Pipeline) ComponentAs[T any](id string) (T, bool) { return p.store.findComponentAs[T](id) }

// findComponentAs implements ComponentAs.
func (st *store) findComponentAs[T any](id string) (T, bool) {
	r, _, ok := st.findRunning(id)
	if !ok {
		var none T
		return none, false
	}
	return r.As[T]()
}

// FindKind returns the component type that an ID names, or the zero Kind if it is not built in. The
// component need not be in the configuration of this node.
func (p *Pipeline) FindKind(id string) component.Kind {
	name := strings.TrimSuffix(localID(id), path.Ext(id))
	for _, k := range p.cfg.Kinds {
		if k.Name == name {
			return k
		}
	}
	return component.Kind{}
}

// listAddedLabels maps each label that running components add to all data of the given type to the
// ID of the first such component: see component.Stamper.
func (st *store) listAddedLabels(data string) map[string]string {
	nodes := st.currentTree().listComponents()

	st.mu.Lock()
	defer st.mu.Unlock()

	added := map[string]string{}
	for _, n := range nodes {
		if n.inst == nil || n.inst.kind.Data != data {
			continue
		}
		if s, ok := n.inst.args.(component.Stamper); ok {
			for label := range s.Stamps() {
				added[label] = cmp.Or(added[label], n.id)
			}
		}
	}
	return added
}

// Fingerprints returns a short hash of each component's source text, by ID. Formatting and comments
// are ignored. The map is shared and must not be modified.
func (p *Pipeline) Fingerprints() map[string]string {
	t := p.store.currentTree()
	if t == nil {
		return map[string]string{}
	}
	return t.fingerprints()
}

// computeFingerprints returns the fingerprints of the components of t. The source of a tree is
// immutable, so it is called once, on first use.
func computeFingerprints(t *tree) map[string]string {
	hashes := map[string]string{}
	for _, n := range t.listComponents() {
		if hash := computeFingerprint(n); hash != "" {
			hashes[n.id] = hash
		}
	}
	return hashes
}

// computeFingerprint returns "" for a node without text.
func computeFingerprint(n *node) string { return hashBlock(n.Block) }

// ComputeFingerprints is like Pipeline.Fingerprints, for the top-level blocks of sources that do not run.
func ComputeFingerprints(sources map[string][]byte) map[string]string {
	hashes := map[string]string{}
	for name, text := range sources {
		file, errs := graph.ParseFile(name, text)
		if len(errs) > 0 {
			continue
		}

		for _, statement := range file.Body {
			if block, ok := statement.(*ast.BlockStmt); ok {
				hashes[strings.TrimSuffix(block.GetBlockName()+"."+block.Label, ".")] = hashBlock(block)
			}
		}
	}
	return hashes
}

func hashBlock(block *ast.BlockStmt) string {
	var text strings.Builder
	if block == nil || printer.Fprint(&text, block) != nil {
		return ""
	}

	sum := sha256.Sum256([]byte(text.String()))
	return hex.EncodeToString(sum[:8])
}

// Locate returns the file and line of a component or of a block in it, or "" if there is no such component.
func (p *Pipeline) Locate(id string, blocks ...graph.BlockIndex) string {
	n := p.store.currentTree().byID(id)
	if n == nil {
		return ""
	}
	return n.LocateBlock(blocks...)
}
