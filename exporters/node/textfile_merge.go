package node

import (
	"fmt"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
)

// A parsedFile holds the metrics of one file.
type parsedFile struct {
	name     string // valid UTF-8
	families []*dto.MetricFamily
}

// mergeFiles makes the files consistent, because independent scripts write them. Each metric gets
// the first help text found for it. Duplicate series are removed, and an error names the first
// duplicate in each file.
func mergeFiles(files []parsedFile) (errs []error) {
	help := map[string]string{} // by the name of the metric
	for _, f := range files {
		for _, family := range f.families {
			if name := family.GetName(); help[name] == "" {
				help[name] = family.GetHelp()
			}
		}
	}

	for _, f := range files {
		for _, family := range f.families {
			name := family.GetName()
			if help[name] == "" {
				help[name] = "Metric read from " + f.name
			}
			family.Help = new(help[name])
		}
	}

	seen := map[string]string{} // file name by series
	for _, f := range files {
		errs = append(errs, f.removeDuplicates(seen))
	}
	return errs
}

// removeDuplicates removes the series that are in seen, and adds the others to it.
func (f *parsedFile) removeDuplicates(seen map[string]string) error {
	var first, from string // the first duplicate, and the file that has its original
	n := 0
	for _, family := range f.families {
		kept := family.Metric[:0]
		for _, m := range family.Metric {
			series := formatSeries(family.GetName(), m)
			other, twice := seen[series]
			if !twice {
				seen[series] = f.name
				kept = append(kept, m)
				continue
			}

			n++
			if n == 1 {
				first = series
				from = other
			}
		}
		family.Metric = kept
	}

	switch {
	case n == 0:
		return nil
	case from == f.name:
		return fmt.Errorf("%s has %s twice%s", f.name, first, formatRemainder(n))
	}
	return fmt.Errorf("%s has %s, which %s has too%s", f.name, first, from, formatRemainder(n))
}

// formatRemainder returns the suffix for an error that names only the first of n series.
func formatRemainder(n int) string {
	if n == 1 {
		return ""
	}
	return fmt.Sprintf(", and %d more series", n-1)
}

// formatSeries formats a series with its labels sorted.
func formatSeries(name string, m *dto.Metric) string {
	lset := model.Metric{model.MetricNameLabel: model.LabelValue(name)}
	for _, l := range m.Label {
		lset[model.LabelName(l.GetName())] = model.LabelValue(l.GetValue())
	}
	return lset.String()
}
