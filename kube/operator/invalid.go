package operator

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	maxInvalid = 100 // objects listed in the metric
	maxReason  = 200 // bytes in the reason label
)

// An invalidObjectCollector exports a series for each of the first maxInvalid invalid objects,
// sorted by namespace and name, with the field and the reason. The series disappears when the
// object is fixed.
type invalidObjectCollector struct {
	objects func() []ObjectStatus
	desc    *prometheus.Desc
}

func newInvalidObjectCollector(objects func() []ObjectStatus) *invalidObjectCollector {
	desc := prometheus.NewDesc("divvy_operator_invalid_object_info",
		"Custom resources that are not in force, or have targets that cannot be scraped, and why; 100 at most.",
		[]string{"namespace", "name", "reason"}, nil)
	return &invalidObjectCollector{objects: objects, desc: desc}
}

// Describe implements prometheus.Collector.
func (c *invalidObjectCollector) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

// Collect implements prometheus.Collector.
func (c *invalidObjectCollector) Collect(out chan<- prometheus.Metric) {
	n := 0
	for _, o := range c.objects() {
		if o.Err == nil {
			continue
		}

		n++
		if n > maxInvalid {
			return
		}

		reason := o.Err.Error()
		reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, 1, o.Namespace, o.Name, reason)
	}
}
