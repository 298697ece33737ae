// Package args holds the arguments that many component types share: HTTP client settings,
// relabelling rules, targets and receivers.
//
// The types are decoded from blocks of the configuration language and converted for the engines:
// HTTPClient into the client configuration of the Prometheus libraries, Rule into a relabelling
// rule, Target into a label set, Receiver into a telemetry.Sink.
//
// The language has two kinds of values. Objects, arrays, strings and numbers are compared and
// printed by content. A capsule is an opaque Go value that expressions can only pass on. Receiver
// and RuleSet are capsules; Target is a capsule that can also be read as an object.
//
// Invariant: values are immutable once decoded. They are shared between the evaluator, the
// components and the user interface.
//
// Invariant: secrets are held as alloytypes.Secret, which is never printed.
//
// Invariant: an error from Validate names the argument as the user wrote it, and gives a remedy.
package args
