package pipeline

import (
	"log/slog"
	"reflect"
	"slices"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A Block is a global configuration block, such as logging or http. It may occur at most once, at
// the top level.
type Block struct {
	Name      string
	Arguments reflect.Type // struct with alloy tags

	apply func(args any) error
}

// BlockOf describes the block name with arguments A. The first load and each load that changes the
// arguments call apply, with the defaults if the block is absent. If apply returns an error, it
// must have no effect, and the load fails.
func BlockOf[A any](name string, apply func(A) error) Block {
	return Block{
		Name:      name,
		Arguments: reflect.TypeFor[A](),
		apply:     func(args any) error { return apply(args.(A)) },
	}
}

// defaultArguments returns the arguments to use if the block is absent.
func (b Block) defaultArguments() any {
	v := reflect.New(b.Arguments)
	if d, ok := v.Interface().(syntax.Defaulter); ok {
		d.SetToDefault()
	}
	return v.Elem().Interface()
}

// A blockSet applies the global configuration blocks, and remembers their arguments so that an
// unchanged block is not applied again. Pipeline.loadLock guards it.
type blockSet struct {
	blocks  []Block
	log     *slog.Logger
	applied map[string]any // arguments by the name of the block
}

func newBlockSet(blocks []Block, log *slog.Logger) *blockSet {
	return &blockSet{blocks: blocks, log: log, applied: map[string]any{}}
}

// A stagedBlock holds the new arguments of a global configuration block.
type stagedBlock struct {
	n    *node // nil if the block is absent
	args any
}

// collectStaged returns the arguments in t of every global configuration block.
func (bs *blockSet) collectStaged(t *tree) map[string]stagedBlock {
	staged := map[string]stagedBlock{}
	for _, b := range bs.blocks {
		staged[b.Name] = stagedBlock{args: b.defaultArguments()}
	}

	for _, n := range t.nodes {
		if n.Role == graph.Config && n.pending == "" {
			staged[n.Name] = stagedBlock{n, n.value}
		}
	}
	return staged
}

// applyStaged applies the blocks whose arguments have changed. If one rejects them, it adds the
// error to s and returns false.
func (bs *blockSet) applyStaged(s *stage, staged map[string]stagedBlock, undo *undoLog) bool {
	for _, b := range bs.blocks {
		want := staged[b.Name]
		last, known := bs.applied[b.Name]
		if known && graph.Equal(last, want.args) {
			continue
		}

		if err := b.apply(want.args); err != nil {
			s.reportRejection(want.n, b.Name, err)
			return false
		}
		if known {
			undo.add(b.Name, func() error { return b.apply(last) })
		}
	}
	return true
}

// recordApplied remembers the staged arguments, once the commit can no longer be rolled back.
func (bs *blockSet) recordApplied(staged map[string]stagedBlock) {
	for name, b := range staged {
		bs.applied[name] = b.args
	}
}

// reapply applies a block that refers to a component, outside a load.
func (bs *blockSet) reapply(n *node, args any) {
	i := slices.IndexFunc(bs.blocks, func(b Block) bool { return b.Name == n.Name })
	if err := bs.blocks[i].apply(args); err != nil {
		bs.log.Error("cannot apply the block", "component", n.id, "err", err)
		return
	}
	bs.applied[n.Name] = args
}
