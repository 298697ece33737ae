package loki

import (
	"time"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/process"
)

// This file defines the stages that filter, count, join and split lines.

type dropStage struct {
	Reason     string        `alloy:"drop_counter_reason,attr,optional"`
	Source     string        `alloy:"source,attr,optional"`
	Value      string        `alloy:"value,attr,optional"`
	Separator  string        `alloy:"separator,attr,optional"`
	Expression string        `alloy:"expression,attr,optional"`
	OlderThan  time.Duration `alloy:"older_than,attr,optional"`
	LongerThan args.Size     `alloy:"longer_than,attr,optional"`
}

func (s *dropStage) SetToDefault()   { *s = dropStage{Reason: "drop_stage", Separator: ";"} }
func (s *dropStage) Validate() error { return process.Check(s.toStage()) }
func (s *dropStage) toStage() process.Stage {
	return process.Drop{
		Reason:     s.Reason,
		Source:     s.Source,
		Value:      s.Value,
		Separator:  s.Separator,
		Expression: s.Expression,
		OlderThan:  s.OlderThan,
		LongerThan: int64(s.LongerThan),
	}
}

type limitStage struct {
	Rate              float64 `alloy:"rate,attr"`
	Burst             int     `alloy:"burst,attr"`
	Drop              bool    `alloy:"drop,attr,optional"`
	ByLabelName       string  `alloy:"by_label_name,attr,optional"`
	MaxDistinctLabels int     `alloy:"max_distinct_labels,attr,optional"`
}

func (s *limitStage) SetToDefault()          { *s = limitStage{MaxDistinctLabels: 10_000} }
func (s *limitStage) Validate() error        { return process.Check(s.toStage()) }
func (s *limitStage) toStage() process.Stage { return process.Limit(*s) }

type matchStage struct {
	Selector string  `alloy:"selector,attr"`
	Stages   []stage `alloy:"stage,enum,optional"`
	Action   string  `alloy:"action,attr,optional"`

	// PipelineName has no effect, as in Alloy: the name is not used anywhere.
	PipelineName string `alloy:"pipeline_name,attr,optional"`

	Reason string `alloy:"drop_counter_reason,attr,optional"`
}

func (s *matchStage) SetToDefault()   { *s = matchStage{Action: "keep", Reason: "match_stage"} }
func (s *matchStage) Validate() error { return process.Check(s.toStage()) }
func (s *matchStage) toStage() process.Stage {
	return process.Match{Selector: s.Selector, Action: s.Action, Reason: s.Reason, Stages: convertStages(s.Stages)}
}

type multilineStage struct {
	Firstline    string        `alloy:"firstline,attr"`
	MaxLines     uint64        `alloy:"max_lines,attr,optional"` // 0: no limit
	MaxWaitTime  time.Duration `alloy:"max_wait_time,attr,optional"`
	TrimNewlines bool          `alloy:"trim_newlines,attr,optional"`
}

func (s *multilineStage) SetToDefault() {
	*s = multilineStage{MaxLines: 128, MaxWaitTime: 3 * time.Second, TrimNewlines: true}
}
func (s *multilineStage) Validate() error        { return process.Check(s.toStage()) }
func (s *multilineStage) toStage() process.Stage { return process.Multiline(*s) }

type samplingStage struct {
	Rate   float64 `alloy:"rate,attr"`
	Reason string  `alloy:"drop_counter_reason,attr,optional"`
}

func (s *samplingStage) SetToDefault()          { *s = samplingStage{Reason: "sampling_stage"} }
func (s *samplingStage) Validate() error        { return process.Check(s.toStage()) }
func (s *samplingStage) toStage() process.Stage { return process.Sampling(*s) }

type splitJSONStage struct {
	Source string `alloy:"source,attr,optional"`
}

func (s *splitJSONStage) toStage() process.Stage { return process.SplitJSON(*s) }

type metricsStage struct {
	Counters   []*counterMetric   `alloy:"metric.counter,block,optional"`
	Gauges     []*gaugeMetric     `alloy:"metric.gauge,block,optional"`
	Histograms []*histogramMetric `alloy:"metric.histogram,block,optional"`
}

// A metricBlock holds the arguments that all metric types share.
type metricBlock struct {
	Name            string        `alloy:"name,attr"`
	Description     string        `alloy:"description,attr,optional"`
	Source          string        `alloy:"source,attr,optional"` // "": the value with the metric's name
	Prefix          string        `alloy:"prefix,attr,optional"`
	MaxIdleDuration time.Duration `alloy:"max_idle_duration,attr,optional"`
	Value           string        `alloy:"value,attr,optional"`
}

func defaultMetric() metricBlock {
	return metricBlock{Prefix: "loki_process_custom_", MaxIdleDuration: 5 * time.Minute}
}

func (m *metricBlock) toMetric(kind string) process.Metric {
	return process.Metric{
		Kind:            kind,
		Name:            m.Name,
		Description:     m.Description,
		Source:          m.Source,
		Prefix:          m.Prefix,
		MaxIdleDuration: m.MaxIdleDuration,
		Value:           m.Value,
	}
}

type counterMetric struct {
	Common          metricBlock `alloy:",squash"`
	Action          string      `alloy:"action,attr"`
	MatchAll        bool        `alloy:"match_all,attr,optional"`
	CountEntryBytes bool        `alloy:"count_entry_bytes,attr,optional"`
}

func (m *counterMetric) SetToDefault()   { *m = counterMetric{Common: defaultMetric()} }
func (m *counterMetric) Validate() error { return checkMetric(m.toMetric()) }
func (m *counterMetric) toMetric() process.Metric {
	out := m.Common.toMetric(process.Counter)
	out.Action = m.Action
	out.MatchAll = m.MatchAll
	out.CountEntryBytes = m.CountEntryBytes
	return out
}

type gaugeMetric struct {
	Common metricBlock `alloy:",squash"`
	Action string      `alloy:"action,attr"`
}

func (m *gaugeMetric) SetToDefault()   { *m = gaugeMetric{Common: defaultMetric()} }
func (m *gaugeMetric) Validate() error { return checkMetric(m.toMetric()) }
func (m *gaugeMetric) toMetric() process.Metric {
	out := m.Common.toMetric(process.Gauge)
	out.Action = m.Action
	return out
}

type histogramMetric struct {
	Common  metricBlock `alloy:",squash"`
	Buckets []float64   `alloy:"buckets,attr"`
}

func (m *histogramMetric) SetToDefault()   { *m = histogramMetric{Common: defaultMetric()} }
func (m *histogramMetric) Validate() error { return checkMetric(m.toMetric()) }
func (m *histogramMetric) toMetric() process.Metric {
	out := m.Common.toMetric(process.Histogram)
	out.Buckets = m.Buckets
	return out
}

func checkMetric(m process.Metric) error {
	return process.Check(process.Metrics{List: []process.Metric{m}})
}

func (s *metricsStage) Validate() error { return process.Check(s.toStage()) }

func (s *metricsStage) toStage() process.Stage {
	var out process.Metrics
	for _, m := range s.Counters {
		out.List = append(out.List, m.toMetric())
	}
	for _, m := range s.Gauges {
		out.List = append(out.List, m.toMetric())
	}
	for _, m := range s.Histograms {
		out.List = append(out.List, m.toMetric())
	}
	return out
}
