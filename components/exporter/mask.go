package exporter

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// maskLabel returns g, with the secrets of the arguments masked in the label of that name. Other
// labels stay as they are, because a password may equal a value such as the name of a database.
func maskLabel(g prometheus.Gatherer, name string, arguments any) prometheus.Gatherer {
	secrets := redact.NewSet()
	secrets.Add("", arguments)

	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := g.Gather()
		for _, family := range families {
			for _, metric := range family.Metric {
				for i, label := range metric.Label {
					if label.GetName() == name {
						metric.Label = slices.Clone(metric.Label) // the collector may share it
						masked := string(secrets.Mask([]byte(label.GetValue())))
						metric.Label[i] = &dto.LabelPair{Name: label.Name, Value: &masked}
					}
				}
			}
		}
		return families, err
	})
}

// quotedValue matches the part of the document that an error of the YAML decoder quotes.
var quotedValue = regexp.MustCompile(" `[^`]*`")

// explainModulesError returns err without the quoted values, which may contain credentials.
func explainModulesError(modules []byte, err error) error {
	err = charset.ExplainError(modules, true, err)
	return fmt.Errorf("read the modules: %s", quotedValue.ReplaceAllString(err.Error(), ""))
}
