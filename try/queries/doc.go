// Package queries reads users' PromQL queries, and checks whether a change of series alters their
// results.
//
//	dashboards, rules, query logs ─► Read ─► Set ─┬─► Check ─► Result
//	               Aggregate, Drop, ChangeLabels ─┘
//
// The check follows each selector that can select a changed series up its syntax tree, until an
// aggregation hides the change. The lag of aggregates remains, so it also compares the operands of the
// whole expression, and of the queries that read its recorded results. Only Read does I/O.
//
// Invariant: a safe query has the same result before and after the change, apart from the tolerance
// below. A query that is not safe may have the same result too.
//
// Invariant: text that is not understood makes every metric unknown whose name it contains.
// Content that is referred to, but not available, makes all metrics unknown.
//
// Limitations: the types of metrics are not known, nor how Grafana's transformations combine results.
//
// # Safe queries
//
// A query is safe if each of its selectors for the series of an aggregation rule meets these conditions:
//
//  1. It has no matcher on a removed label, unless all inputs and outputs satisfy it.
//  2. A counter or histogram goes through rate or increase into sum, and a gauge into the rule's
//     function.
//  3. That aggregation removes all labels of the rule. For avg it must be "without" exactly these
//     labels, because an average of averages differs.
//  4. Only constant factors stand in between, positive ones for min and max. A sum also allows
//     histogram_count, histogram_sum, and joins on other labels with "* group_left", "and" or "unless".
//  5. The range covers four intervals. If all inputs are scraped at the interval, two suffice, and irate
//     is safe, as is a range too short for any raw result. If the interval is not a multiple of a scrape
//     interval, the range must cover 20 scrapes and two intervals.
//  6. The other operands are aggregated with the same interval and delay, and none is time() or
//     timestamp(). Exceptions are the other side of "or", a right side of "and" or "unless" that
//     compares no values, and metrics that only carry labels, such as kube_pod_owner.
//  7. The differences between offsets, and the range, step and inner offsets of a subquery, are
//     multiples of the interval. A missing step counts as one minute.
//
// Conditions 2 to 5 do not apply if only the existence of series matters, as in absent or group.
// Conditions 6 and 7 extend through recording rules. With a Grafana expression such as $A / $B, all
// queries of the panel are operands; the windows of reduce and resample are not checked.
//
// Pushed samples are assumed to come at least once in an interval. Scrapes that are five minutes or more
// apart are never safe, nor are the rates of an instance that sets its own timestamps.
//
// A label that relabelling removes is safe if no series collide, and the query aggregates the label away
// before it reads it.
//
// # Tolerance
//
// A safe query returns the raw result of the moment just before the last multiple of the interval, minus
// the delay. Series that no rule takes do not lag.
//
//   - Gauges are exact.
//   - If the interval is the scrape interval, irate and rates over whole intervals are exact while
//     samples are evenly spaced and arrive within the delay.
//   - Other rates differ by at most 2 × interval / range of the difference between each input's highest
//     and lowest rate in the range. A longer scrape interval counts instead of the interval.
//   - They differ by 5 % more if the interval is not a multiple of the scrape interval.
//
// Three cases have no bound. Rates differ for the first events of a counter, because PromQL does not
// extrapolate below zero. After an input starts, ends, resets or misses a scrape, they can differ for
// one range plus the delay and two intervals, because PromQL extrapolates each raw series. If a variable
// makes a range shorter than two scrape intervals, both results have gaps.
//
// # Grafana's variables
//
//   - A variable can stand for anything, except for a plain constant in a matcher's value.
//   - As a range, a variable is its shortest option. $__range is five minutes, or the shorter range of
//     the panel or dashboard. $__interval is the minimum step or interval, or else the scrape interval.
//   - $__rate_interval is four times the minimum step. Without one it is four scrape intervals, or one
//     plus the panel's minimum interval if that is longer.
//   - The scrape interval is that of the query's data source, or the shortest if a variable selects it.
//   - The saved filters of an ad hoc variable are matchers of all queries of the dashboard.
//   - A library panel has the variables, filters and time range of each dashboard that uses it.
//   - metrics(PATTERN) breaks if a matching metric is dropped, and label_values if it lists a removed
//     label. Neither counts as a use of a metric if it selects all metrics.
//
// # Text that is not understood
//
// This includes templates that call "query", and queries with more than 64 KiB, 4,000 tokens or 200
// nested operations, or with very large regular expressions.
package queries
