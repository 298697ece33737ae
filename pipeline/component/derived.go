package component

import "reflect"

// Derived describes a kind whose types are made while the program runs, of what a
// library has. They have no methods, so what their values may be is for Check to say.
type Derived struct {
	Name      string
	Arguments func() reflect.Type // struct with alloy tags
	Exports   reflect.Type        // the same; nil if there are none

	// Check reports what is wrong with args beyond their types: Mistakes, joined. It
	// starts nothing.
	Check func(args any) error
	Build func(env Env, args any) (Instance[any], error)

	// FindDefects is like a DefectFinder. It may be nil.
	FindDefects func(args any) []Defect
}

// Kind returns what is described.
func (d Derived) Kind() Kind {
	return Kind{
		Name: d.Name, Stability: GenerallyAvailable, Arguments: d.Arguments, Exports: d.Exports, Check: d.Check,
		findDefects: d.FindDefects,
		build:       func(env Env, args any) (any, error) { return d.Build(env, args) },
		update:      func(instance, args any) error { return instance.(Instance[any]).Update(args) },
	}
}

// A Mistake is what is wrong with arguments, and where.
type Mistake struct {
	Path []string // names of the blocks around it, the outermost first, and of the argument
	Text string
}

// Error returns the text.
func (m Mistake) Error() string { return m.Text }
