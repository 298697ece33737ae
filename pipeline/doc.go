// Package pipeline turns a configuration into running components, and updates them when the
// configuration or their exports change.
//
//	Load: parse ─► plan ─► evaluate and build ─► commit
//	                                              │ update changed components
//	                                              │ stop removed components
//	                                              └ start new components
//	Run:  a component exports ─► evaluate its dependants ─► Update
//
// # Loading
//
// A load has two steps. The stage finds the errors of a configuration, and the commit applies it.
// A failed load has no effect: the running configuration continues.
//
// In the stage, package graph parses the files, plans components, modules and references, and
// collects all errors with their positions. The stage then evaluates the arguments in dependency
// order and builds the new components. Running components are not affected.
//
// The commit first applies the changed global configuration blocks and updates the changed
// components. If one of them rejects its arguments, the commit is rolled back. Otherwise consumers
// start before their sources: new components with dependants start, removed components stop, and
// then the other new components start.
//
// A defect is an argument with which a component cannot work, such as an unusable URL or a missing
// certificate: see component.Defect. It makes its component unhealthy while the others run, and
// fails the load only if it is new for a component that is already built. A defect that may pass
// without a reload, such as a missing file, is checked again every two seconds.
//
// A component that caches credentials is updated when their files change, without a reload: see
// component.Kind.CachesCredentials.
//
// # Exports and modules
//
// When a component exports a new value, its dependants are evaluated again.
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
// collection, reloads the same sources. Unchanged components are not affected. An invalid item of a
// foreach is unhealthy, and does not fail the load.
//
// # Stopping
//
// When the context of Run is cancelled, components stop in the direction of the data flow, so
// scrapes finish before remote write drains its queue. Independent components stop concurrently.
// A component may deliver pending data for component.Env.Drain, which divvy run sets to at most 30
// seconds; a writer whose requests all fail stops after about 3. Data that is neither delivered nor
// handed to a peer stays on disk for the next start. Run abandons the components that have not
// exited after Config.ShutdownDeadline.
//
// # Parts
//
// A Pipeline serialises loads and exports, and coordinates these parts:
//
//	store         the running tree, and the lock for the values in its nodes and instances
//	stage         one load up to its commit: the new tree, its errors and the pending updates
//	evaluator     evaluates the block of a node with the current exports
//	instanceHost  creates instances, and provides their environment
//	blockSet      the global configuration blocks, and the arguments that they have accepted
//	runner        the lifecycle phase; starts and stops instances in order
//	changeQueue   the exports and defect checks that wait for the propagator
//	propagator    evaluates the dependants of these changes, and updates or builds them
//	startTracker  whether the first components have opened their ports
//
// Invariant: only the goroutine that holds Pipeline.loadLock evaluates, builds, updates, starts or
// stops components.
//
// Invariant: locks are acquired in the order Pipeline.loadLock, store.mu, changeQueue.mu.
//
// Invariant: a component is stopped only after all its dependants have exited, so that it receives
// their remaining data.
//
// Invariant: a component is updated only if its arguments, or the files that they name, have changed.
//
// Package graph implements the parts without side effects: the language and planning.
package pipeline
