package assist

import (
	"maps"
	"reflect"
	"slices"

	"github.com/divvy-collector/divvy/editors/help"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A Language holds the built-in block types and their descriptions. It is immutable.
type Language struct {
	config pipeline.Config
	types  map[string]blockType
	names  []string // the sorted keys of types
	help   *help.Index
}

// A blockType is a built-in type of the blocks of a module.
type blockType struct {
	component.Kind
	role graph.Role
}

// NewLanguage returns the language that pipeline.Check accepts with cfg.
func NewLanguage(cfg pipeline.Config) *Language {
	l := &Language{config: cfg, types: map[string]blockType{}, help: help.Load()}
	l.config.Lint = l.help.ListIgnored

	for _, k := range cfg.Kinds {
		l.types[k.Name] = blockType{k, graph.Component}
	}
	for _, k := range pipeline.Imports(cfg.Kinds) {
		l.types[k.Name] = blockType{k, graph.Import}
	}
	for _, b := range cfg.Blocks {
		l.addType(b.Name, b.Arguments, graph.Config)
	}

	roles := map[string]graph.Role{
		"declare":  graph.Custom,
		"argument": graph.Argument,
		"export":   graph.Export,
		"foreach":  graph.Foreach,
	}
	for name, arguments := range graph.Keywords() {
		l.addType(name, arguments, roles[name])
	}

	l.names = slices.Sorted(maps.Keys(l.types))
	return l
}

func (l *Language) addType(name string, arguments reflect.Type, role graph.Role) {
	k := component.Kind{
		Name:      name,
		Stability: component.GenerallyAvailable,
		Arguments: func() reflect.Type { return arguments },
	}
	l.types[name] = blockType{k, role}
}

// isAllowedIn reports whether a module may contain a block of type t.
func (t blockType) isAllowedIn(m *module) bool {
	switch t.role {
	case graph.Config:
		return m.kind == fileModule
	case graph.Argument, graph.Export:
		return m.kind == declareModule
	}
	return true
}
