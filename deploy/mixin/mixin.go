// Package mixin provides Prometheus alerts, recording rules and Grafana dashboards for monitoring
// divvy. The files can be used as they are:
//
//	alerts.yaml        load both as rule files
//	rules.yaml
//	dashboards/*.json  import, or provision
//
// alerts_test.yaml tests the alerts with promtool. The dashboards are generated from tables such as
// the one in boards.go, because a panel is three lines there and forty in Grafana's format: change
// the table and run the tests with -update. docs/runbooks.md explains each alert and its remedy.
//
// Invariant: divvy exposes every metric, label and value that the mixin uses. The end-to-end tests
// check the files against the metrics of a running cluster.
//
// Only tests import this package; it is not linked into divvy.
package mixin

import "embed"

// Files are the files of the mixin, under the names that the package comment
// lists.
//
//go:embed alerts.yaml rules.yaml dashboards/*.json
var Files embed.FS
