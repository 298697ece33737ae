// Package pipeline turns a configuration into running components, and updates them when the
// configuration or their exports change.
//
//	Load: parse ─► plan ─► evaluate and build ─► commit
//	                                              │ update changed components
//	                                              │ stop removed components
//	                                              └ start new components
//	Run:  a component exports ─► evaluate its dependants ─► Update
//
// A load has two steps. The stage evaluates the whole configuration and builds new components
// without affecting running ones. The commit then updates, stops and starts components. The stage
// finds configuration errors, and if an Update still fails, the commit is rolled back. A failed
// load therefore has no effect.
//
// Values flow along references, and through modules like this:
//
//	discovery ──► m (arguments) ──► argument.x ──► scrape ──► export.y ──► other
//	              └──────── inside the module m ────────────────────┘
//
// A component waits if its arguments cannot be evaluated because a dependency has not exported yet.
// It is unhealthy, with a message that names the dependency, and is built as soon as possible. Its
// dependants wait too, while the rest of the configuration runs. An error that no export can fix,
// such as a wrong type, still fails the load.
//
// A module is a declare block, a foreach template, or an imported file. Its nodes are in the same
// tree as all others. A structural change, that is, a change to an imported file or a foreach
// collection, reloads the same sources. Unchanged components are not affected.
//
// Invariant: only the goroutine that holds Pipeline.loadLock evaluates, builds, updates, starts or
// stops components.
//
// Invariant: a component is stopped only after all its dependants have exited, so that it receives
// their remaining data.
//
// Invariant: an unchanged component is not updated.
//
// Package graph implements the parts without side effects: the language and planning.
package pipeline
