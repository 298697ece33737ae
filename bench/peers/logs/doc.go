// Package logs pins vlagent, which the log benchmarks compare divvy with, and VictoriaLogs, which
// stores the logs of e2e tests. It is a separate module because they need a different version of
// VictoriaMetrics from vmagent.
package logs
