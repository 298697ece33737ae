package series

import (
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/try/compare"
)

const (
	ownMetricsLink = "docs/differences.md#own-metrics"
	exportersLink  = "docs/differences.md#exporters"
	boundsLink     = "docs/differences.md#from-the-specification-of-remote-write"
)

// findExporterLink returns the documentation of a known difference of an embedded exporter, or "".
func findExporterLink(kind compare.Kind, name string, s *summary, isEmbedded bool) string {
	if !isEmbedded {
		return ""
	}

	hasNewLabel := kind == compare.Label && slices.Contains([]string{"device_error", "rotational", "serialnumber"}, name)
	isNew := kind == compare.Additional || (kind == compare.Value && name == "scrape_samples_scraped")
	if hasNewLabel || isNew || strings.HasSuffix(s.name(), "_exporter_build_info") {
		return exportersLink
	}
	return ""
}

// isSameBound reports whether a label is a bound of a bucket or quantile that differs only in its format.
func isSameBound(label string, a, b *summary) bool {
	trim := func(s *summary) string { return strings.TrimSuffix(s.labels.Get(label), ".0") }
	return (label == "le" || label == "quantile") && trim(a) == trim(b)
}

// collectorReports describe the collector instead of the target. divvy subtracts the samples that later
// rules drop from the last one, and Alloy does not.
var collectorReports = []string{"scrape_duration_seconds", "scrape_series_added", "scrape_samples_post_metric_relabeling"}

// dependsOnProcess reports whether two correct collectors have different values for s.
func dependsOnProcess(s *summary, isEmbedded bool) bool {
	isOfScrape := slices.Contains(collectorReports, s.name())
	isOfRuntime := isEmbedded && hasAnyPrefix(s.name(), "go_", "process_", "promhttp_", "node_memory_") // a trial takes memory
	isOfStages := strings.HasPrefix(s.name(), "loki_process_custom_")
	return isOfScrape || isOfRuntime || isOfStages || isAggregate(s.labels)
}

// listEmbedded returns the instances of a job that are exporters in the collector. Rules may have changed the
// job or the instance of a target. A name such as integrations/kubernetes/kubelet says nothing.
func listEmbedded(ours []*summary, targets []compare.Target) map[string]bool {
	exact := map[[2]string]bool{}
	values := map[string]bool{}
	for _, t := range targets {
		job, instance := t.Labels.Get(jobLabel), t.Labels.Get(instanceLabel)
		exact[[2]string{job, instance}] = t.IsEmbedded
		values[job] = values[job] || t.IsEmbedded
		values[instance] = values[instance] || t.IsEmbedded
	}

	hasEmbedded := slices.ContainsFunc(targets, func(t compare.Target) bool { return t.IsEmbedded })
	embedded := map[string]bool{}
	for _, s := range ours {
		job := s.labels.Get(jobLabel)
		isEmbedded, isKnown := exact[[2]string{job, s.instance()}]
		isExporter := hasEmbedded && strings.HasSuffix(s.name(), "_exporter_build_info")
		if isEmbedded || (!isKnown && (values[job] || values[s.instance()] || isExporter)) {
			embedded[s.instance()] = true
		}
	}
	return embedded
}

func hasAnyPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(text, p) })
}
