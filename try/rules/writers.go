package rules

// This file applies the changes that writers make to labels, with the writers' own code.

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/push"
	"github.com/divvy-collector/divvy/metrics/remotewrite"
	"github.com/divvy-collector/divvy/telemetry"
)

// AddExternalLabels returns a series as the rules of prometheus.remote_write get it.
func AddExternalLabels(lset telemetry.Labels, external map[string]string) telemetry.Labels {
	return remotewrite.AddExternalLabels(lset, labels.FromMap(external))
}

// RenameForLoki returns a stream as loki.write sends it, and the names that it replaces.
func RenameForLoki(lset telemetry.Labels) (sent telemetry.Labels, renamed []string) {
	sent, _, renamed = push.PreviewLabels(lset, nil)
	return sent, renamed
}
