package exporter

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A redisGroupCollector reports 0 read entries for a consumer group that has not read yet.
// redis_exporter omits the series, so increase() would miss the first entries.
type redisGroupCollector struct {
	prometheus.Collector
	consumers, entriesRead *prometheus.Desc
}

func newRedisGroupCollector(e prometheus.Collector, namespace string) redisGroupCollector {
	c := redisGroupCollector{Collector: e}
	for desc := range supervise.Iterate(e.Describe) {
		switch {
		case hasName(desc, prometheus.BuildFQName(namespace, "", "stream_group_consumers")):
			c.consumers = desc
		case hasName(desc, prometheus.BuildFQName(namespace, "", "stream_group_entries_read")):
			c.entriesRead = desc
		}
	}
	return c
}

func hasName(desc *prometheus.Desc, name string) bool {
	return strings.Contains(desc.String(), `"`+name+`"`)
}

// A redisGroup has the labels of a consumer group.
type redisGroup struct{ db, stream, group string }

func (c redisGroupCollector) Collect(ch chan<- prometheus.Metric) {
	hasRead := map[redisGroup]bool{}
	for m := range supervise.Iterate(c.Collector.Collect) {
		ch <- m

		var sample dto.Metric
		if desc := m.Desc(); (desc == c.consumers || desc == c.entriesRead) && m.Write(&sample) == nil {
			labels := sample.GetLabel() // sorted by name
			g := redisGroup{db: labels[0].GetValue(), group: labels[1].GetValue(), stream: labels[2].GetValue()}
			hasRead[g] = hasRead[g] || desc == c.entriesRead
		}
	}

	for g, isReported := range hasRead {
		if !isReported {
			ch <- prometheus.MustNewConstMetric(c.entriesRead, prometheus.GaugeValue, 0, g.db, g.stream, g.group)
		}
	}
}
