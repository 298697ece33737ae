package component

import "reflect"

// Derived describes a component type whose Go types are generated at run time from a library's
// types. Generated types have no methods, so Check validates their values.
type Derived struct {
	Name      string
	Arguments func() reflect.Type // struct with alloy tags
	Exports   reflect.Type        // struct with alloy tags; nil if there are no exports

	// Check validates args beyond their types, and returns joined ArgumentError errors. It does not start
	// the component.
	Check func(args any) error
	Build func(env Env, args any) (Instance[any], error)

	// FindDefects is like a DefectFinder. It may be nil.
	FindDefects func(args any) []Defect
}

// Kind returns the component type that d describes.
func (d Derived) Kind() Kind {
	return Kind{
		Name:        d.Name,
		Stability:   GenerallyAvailable,
		Arguments:   d.Arguments,
		Exports:     d.Exports,
		Check:       d.Check,
		findDefects: d.FindDefects,
		build:       func(env Env, args any) (any, error) { return d.Build(env, args) },
		update:      func(instance, args any) error { return instance.(Instance[any]).Update(args) },
	}
}

// An ArgumentError is a validation error with the path of the invalid argument.
type ArgumentError struct {
	Path []string // names of the enclosing blocks, outermost first, and of the argument
	Text string
}

// Error returns the text.
func (m ArgumentError) Error() string { return m.Text }
