// Package sqlquery converts the results of SQL queries to metrics. The queries are defined in the
// collector format of sql_exporter:
//
//	collector_name: mine
//	metrics:
//	  - metric_name: shop_orders
//	    type: gauge
//	    help: Orders by country.
//	    key_labels: [country]   # columns that become labels
//	    value_label: state      # needed with several values: has the column's name
//	    values: [open, paid]    # columns that become values
//	    query: SELECT country, open, paid FROM orders
//
// The queries run concurrently, up to the connection limit of the database.
package sqlquery

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	textfile "github.com/divvy-collector/divvy/base/charset"
)

// A Set defines queries and the metrics derived from them.
type Set struct {
	Name     string         `yaml:"collector_name"`
	Interval model.Duration `yaml:"min_interval"` // how long results are cached
	Metrics  []Metric       `yaml:"metrics"`
	Queries  []struct {
		Name       string `yaml:"query_name"`
		Text       string `yaml:"query"`
		Unprepared bool   `yaml:"no_prepared_statement"` // has no effect: statements are never prepared
	} `yaml:"queries"`
}

// A Metric maps the columns of a query to labels and values.
type Metric struct {
	Name   string            `yaml:"metric_name"`
	Type   string            `yaml:"type"` // counter or gauge
	Help   string            `yaml:"help"`
	Keys   []string          `yaml:"key_labels"`
	Static map[string]string `yaml:"static_labels"`

	Values      []string `yaml:"values"`
	ValueLabel  string   `yaml:"value_label"`
	StaticValue *float64 `yaml:"static_value"` // instead of Values: one for each row
	Time        string   `yaml:"timestamp_value"`

	Text       string `yaml:"query"`
	Ref        string `yaml:"query_ref"` // instead of Text
	Unprepared bool   `yaml:"no_prepared_statement"`

	desc *prometheus.Desc
	kind prometheus.ValueType
}

// Parse parses a set and reports all errors. It rejects unknown fields.
func Parse(text string) (*Set, error) {
	d := yaml.NewDecoder(bytes.NewReader([]byte(text)))
	d.KnownFields(true)
	s := &Set{}
	if err := d.Decode(s); err != nil {
		return nil, fmt.Errorf("read queries: %w", textfile.ExplainError([]byte(text), true, err))
	}

	var errs []error
	if len(s.Metrics) == 0 {
		errs = append(errs, errors.New("there are no metrics"))
	}
	for i := range s.Metrics {
		m := &s.Metrics[i]
		if err := errors.Join(m.compile(), s.resolveQueryRef(m)); err != nil {
			errs = append(errs, fmt.Errorf("metrics[%d] %s: %w", i, m.Name, err))
		}
	}
	return s, errors.Join(errs...)
}

// resolveQueryRef replaces the name of a query by its text.
func (s *Set) resolveQueryRef(m *Metric) error {
	if (m.Text == "") == (m.Ref == "") {
		return errors.New("set one of query and query_ref")
	}

	for _, q := range s.Queries {
		if m.Ref != "" && q.Name == m.Ref {
			m.Text = q.Text
		}
	}
	if m.Text == "" {
		return fmt.Errorf("there is no query %q", m.Ref)
	}
	return nil
}

// compile validates m and sets its descriptor and value type.
func (m *Metric) compile() error {
	var errs []error
	labels := slices.Clone(m.Keys)
	if m.ValueLabel != "" {
		labels = append(labels, m.ValueLabel)
	}
	for _, name := range labels {
		if !model.LegacyValidation.IsValidLabelName(name) {
			errs = append(errs, fmt.Errorf("%q cannot be a label", name))
		}
	}

	if !model.LegacyValidation.IsValidMetricName(m.Name) {
		errs = append(errs, fmt.Errorf("metric_name: %q cannot be the name of a metric", m.Name))
	}

	switch strings.ToLower(m.Type) {
	case "counter":
		m.kind = prometheus.CounterValue
	case "gauge":
		m.kind = prometheus.GaugeValue
	default:
		errs = append(errs, fmt.Errorf("type is %q: use counter or gauge", m.Type))
	}

	if (len(m.Values) == 0) == (m.StaticValue == nil) {
		errs = append(errs, errors.New("set one of values and static_value"))
	}
	if len(m.Values) > 1 && m.ValueLabel == "" {
		errs = append(errs, errors.New("several values need a value_label"))
	}
	for _, name := range m.Values {
		if slices.Contains(m.Keys, name) {
			errs = append(errs, fmt.Errorf("column %q is in key_labels and values", name))
		}
	}

	m.desc = prometheus.NewDesc(m.Name, m.Help, labels, m.Static)
	return errors.Join(errs...)
}

// A row is one result row, keyed by column name.
type row map[string]any

// convertRow calls send with the metrics of a row. NULL values are skipped.
func (m *Metric) convertRow(r row, send func(prometheus.Metric)) error {
	labels := make([]string, 0, len(m.Keys)+1)
	for _, name := range m.Keys {
		v, ok := r[name]
		if !ok {
			return fmt.Errorf("%s: no column %q", m.Name, name)
		}
		labels = append(labels, formatValue(v))
	}

	sendSample := func(value float64, labels []string) error {
		metric, err := prometheus.NewConstMetric(m.desc, m.kind, value, labels...)
		if err != nil {
			return err
		}

		if m.Time != "" {
			at, ok := r[m.Time].(time.Time)
			if !ok {
				return nil
			}
			metric = prometheus.NewMetricWithTimestamp(at, metric)
		}
		send(metric)
		return nil
	}

	if m.StaticValue != nil {
		if m.ValueLabel != "" {
			labels = append(labels, "")
		}
		return sendSample(*m.StaticValue, labels)
	}

	var errs []error
	for _, name := range m.Values {
		v, ok := r[name]
		if !ok {
			errs = append(errs, fmt.Errorf("%s: no column %q", m.Name, name))
			continue
		}
		if v == nil {
			continue
		}

		value, err := toFloat(v)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: column %q: %w", m.Name, name, err))
			continue
		}

		all := labels
		if m.ValueLabel != "" {
			all = append(slices.Clip(labels), name)
		}
		errs = append(errs, sendSample(value, all))
	}
	return errors.Join(errs...)
}
