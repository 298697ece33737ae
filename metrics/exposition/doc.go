// Package exposition reads the text format in which targets expose their
// metrics (Prometheus text 0.0.4 and 1.0.0), one line at a time, without
// allocating.
//
// A line of a series is
//
//	series text            tail
//	┌──────────┴─────────┐┌────┴──────────┐
//	name{label="value",…} 12.5 1700000000000
//
// Between two scrapes the series text of a line rarely changes, and the tail nearly always does. A
// caller that has recognised the series text can therefore parse only the tail, with Tail.
// Line.Parse reads a whole line, and Line.Labels builds the labels, once per series.
//
// OpenMetrics and protobuf are not supported. The tests use Prometheus' textparse package as their
// reference.
//
// Invariant: all functions are pure; input is never changed or retained.
//
// Invariant: Line.Parse returns the same series, values and timestamps as textparse, and fails
// where textparse fails. Bodies with a NUL byte are the exception: textparse ends some of them
// early without an error, so callers pass such bodies to textparse.
package exposition
