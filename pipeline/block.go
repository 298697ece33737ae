package pipeline

import (
	"reflect"

	"github.com/grafana/alloy/syntax"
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
