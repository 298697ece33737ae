// Package ci decides whether a run of go test has passed, and which packages a
// change affects. The command in cmd/ci applies these decisions for make.
//
// A [Run] collects the events of go test -json. [Run.Failures] lists its
// failed tests and packages, [SkipList] names the skips that are allowed, and
// [Run.SelectRepeats] decides whether failed tests get a second attempt.
//
// Invariant: a panic, a timeout, a failed build, and a run without tests fail,
// and are never repeated.
//
// Invariant: a test is repeated at most once, and only if the machine stalled
// while it ran. The stall is measured by [stall.Watch] in the process that
// starts go test, which is otherwise idle, and never by the tested program.
package ci
