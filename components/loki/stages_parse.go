package loki

import "github.com/divvy-collector/divvy/logs/process"

// This file defines the stages that extract values. Validation is delegated to the engine.

type criStage struct {
	MaxPartialLines            int    `alloy:"max_partial_lines,attr,optional"`
	MaxPartialLineSize         uint64 `alloy:"max_partial_line_size,attr,optional"` // 0: no limit
	MaxPartialLineSizeTruncate bool   `alloy:"max_partial_line_size_truncate,attr,optional"`
}

func (s *criStage) SetToDefault()          { *s = criStage{MaxPartialLines: 100} }
func (s *criStage) Validate() error        { return process.Check(s.toStage()) }
func (s *criStage) toStage() process.Stage { return process.CRI(*s) }

type dockerStage struct{}

func (s *dockerStage) toStage() process.Stage { return process.Docker(*s) }

type eventLogMessageStage struct {
	Source            string `alloy:"source,attr,optional"`
	DropInvalidLabels bool   `alloy:"drop_invalid_labels,attr,optional"`
	OverwriteExisting bool   `alloy:"overwrite_existing,attr,optional"`
}

func (s *eventLogMessageStage) SetToDefault()          { *s = eventLogMessageStage{Source: "message"} }
func (s *eventLogMessageStage) Validate() error        { return process.Check(s.toStage()) }
func (s *eventLogMessageStage) toStage() process.Stage { return process.EventLogMessage(*s) }

type windowsEventStage struct {
	Source            string `alloy:"source,attr,optional"`
	DropInvalidLabels bool   `alloy:"drop_invalid_labels,attr,optional"`
	OverwriteExisting bool   `alloy:"overwrite_existing,attr,optional"`
}

func (s *windowsEventStage) SetToDefault()          { *s = windowsEventStage{Source: "message"} }
func (s *windowsEventStage) Validate() error        { return process.Check(s.toStage()) }
func (s *windowsEventStage) toStage() process.Stage { return process.WindowsEvent(*s) }

type geoIPStage struct {
	DB            string            `alloy:"db,attr"`
	Source        string            `alloy:"source,attr"`
	DBType        string            `alloy:"db_type,attr,optional"`
	CustomLookups map[string]string `alloy:"custom_lookups,attr,optional"`
}

func (s *geoIPStage) Validate() error        { return process.Check(s.toStage()) }
func (s *geoIPStage) toStage() process.Stage { return process.GeoIP(*s) }

type jsonStage struct {
	Expressions   map[string]string `alloy:"expressions,attr,optional"`
	Regex         string            `alloy:"regex,attr,optional"`
	Source        string            `alloy:"source,attr,optional"`
	DropMalformed bool              `alloy:"drop_malformed,attr,optional"`
}

func (s *jsonStage) Validate() error        { return process.Check(s.toStage()) }
func (s *jsonStage) toStage() process.Stage { return process.JSON(*s) }

type logfmtStage struct {
	Mapping map[string]string `alloy:"mapping,attr,optional"`
	Regex   string            `alloy:"regex,attr,optional"`
	Source  string            `alloy:"source,attr,optional"`
}

func (s *logfmtStage) Validate() error        { return process.Check(s.toStage()) }
func (s *logfmtStage) toStage() process.Stage { return process.Logfmt(*s) }

type patternStage struct {
	Pattern string `alloy:"pattern,attr"`
	Source  string `alloy:"source,attr,optional"`
	Labels  bool   `alloy:"labels_from_groups,attr,optional"`
}

func (s *patternStage) Validate() error        { return process.Check(s.toStage()) }
func (s *patternStage) toStage() process.Stage { return process.Pattern(*s) }

type regexStage struct {
	Expression string `alloy:"expression,attr"`
	Source     string `alloy:"source,attr,optional"`
	Labels     bool   `alloy:"labels_from_groups,attr,optional"`
}

func (s *regexStage) Validate() error        { return process.Check(s.toStage()) }
func (s *regexStage) toStage() process.Stage { return process.Regex(*s) }

type templateStage struct {
	Source   string `alloy:"source,attr"`
	Template string `alloy:"template,attr"`
}

func (s *templateStage) Validate() error        { return process.Check(s.toStage()) }
func (s *templateStage) toStage() process.Stage { return process.Template(*s) }
