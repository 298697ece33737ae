// Package components is the registry of all component types. Its subdirectories hold the adapters
// between the pipeline and the engines.
//
// An adapter has three parts: the arguments and exports as structs with alloy tags, with their
// defaults and validation; a function that builds an instance from them; and the instance, which
// passes the arguments to an engine and runs it. The behaviour of an engine is documented in its
// own package.
//
// To add a component type, write its adapter and add it to All. The tests of the argument tables
// then report any missing argument.
//
// divvy-slim has its own list, in cmd/divvy/slim.
//
// Invariant: Validate rejects an argument that cannot work, with the reason. An accepted argument
// takes effect, or the comment of its field explains why it does not.
package components
