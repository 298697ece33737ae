package loki

import (
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/process"
)

// This file defines the stages that change lines, labels, metadata and timestamps.

type decolorizeStage struct{}

func (s *decolorizeStage) toStage() process.Stage { return process.Decolorize(*s) }

type labelDropStage struct {
	Values []string `alloy:"values,attr"`
}

func (s *labelDropStage) Validate() error        { return process.Check(s.toStage()) }
func (s *labelDropStage) toStage() process.Stage { return process.LabelDrop(*s) }

type labelKeepStage struct {
	Values []string `alloy:"values,attr"`
}

func (s *labelKeepStage) Validate() error        { return process.Check(s.toStage()) }
func (s *labelKeepStage) toStage() process.Stage { return process.LabelKeep(*s) }

type labelsStage struct {
	Values     map[string]*string `alloy:"values,attr"`
	SourceType string             `alloy:"source_type,attr,optional"`
}

func (s *labelsStage) SetToDefault()   { *s = labelsStage{SourceType: "extracted"} }
func (s *labelsStage) Validate() error { return process.Check(s.toStage()) }
func (s *labelsStage) toStage() process.Stage {
	return process.Labels{Values: dereferenceValues(s.Values), SourceType: s.SourceType}
}

type luhnStage struct {
	Replacement string `alloy:"replacement,attr,optional"`
	Source      string `alloy:"source,attr,optional"`
	MinLength   int    `alloy:"min_length,attr,optional"`
	Delimiters  string `alloy:"delimiters,attr,optional"`
	SkipRegex   string `alloy:"skip_regex,attr,optional"`
}

func (s *luhnStage) SetToDefault()          { *s = luhnStage{Replacement: "**REDACTED**", MinLength: 13} }
func (s *luhnStage) Validate() error        { return process.Check(s.toStage()) }
func (s *luhnStage) toStage() process.Stage { return process.Luhn(*s) }

type outputStage struct {
	Source string `alloy:"source,attr"`
}

func (s *outputStage) Validate() error        { return process.Check(s.toStage()) }
func (s *outputStage) toStage() process.Stage { return process.Output(*s) }

type packStage struct {
	Labels          []string `alloy:"labels,attr"`
	IngestTimestamp bool     `alloy:"ingest_timestamp,attr,optional"`
}

func (s *packStage) SetToDefault()          { *s = packStage{IngestTimestamp: true} }
func (s *packStage) toStage() process.Stage { return process.Pack(*s) }

type replaceStage struct {
	Expression string `alloy:"expression,attr"`
	Source     string `alloy:"source,attr,optional"`
	Replace    string `alloy:"replace,attr,optional"`
}

func (s *replaceStage) Validate() error        { return process.Check(s.toStage()) }
func (s *replaceStage) toStage() process.Stage { return process.Replace(*s) }

type staticLabelsStage struct {
	Values map[string]*string `alloy:"values,attr"`
}

func (s *staticLabelsStage) Validate() error { return process.Check(s.toStage()) }
func (s *staticLabelsStage) toStage() process.Stage {
	return process.StaticLabels{Values: dereferenceValues(s.Values)}
}

type structuredMetadataStage struct {
	Values map[string]*string `alloy:"values,attr,optional"`
	Regex  string             `alloy:"regex,attr,optional"`
}

func (s *structuredMetadataStage) Validate() error { return process.Check(s.toStage()) }
func (s *structuredMetadataStage) toStage() process.Stage {
	return process.StructuredMetadata{Values: dereferenceValues(s.Values), Regex: s.Regex}
}

type structuredMetadataDropStage struct {
	Values []string `alloy:"values,attr"`
}

func (s *structuredMetadataDropStage) Validate() error { return process.Check(s.toStage()) }
func (s *structuredMetadataDropStage) toStage() process.Stage {
	return process.StructuredMetadataDrop(*s)
}

type tenantStage struct {
	Label  string `alloy:"label,attr,optional"`
	Source string `alloy:"source,attr,optional"`
	Value  string `alloy:"value,attr,optional"`
}

func (s *tenantStage) Validate() error        { return process.Check(s.toStage()) }
func (s *tenantStage) toStage() process.Stage { return process.Tenant(*s) }

type timestampStage struct {
	Source      string   `alloy:"source,attr"`
	Format      string   `alloy:"format,attr"`
	Fallbacks   []string `alloy:"fallback_formats,attr,optional"`
	Location    string   `alloy:"location,attr,optional"`
	OnFailure   string   `alloy:"action_on_failure,attr,optional"`
	OnDuplicate string   `alloy:"action_on_duplicate_timestamp,attr,optional"`
}

func (s *timestampStage) SetToDefault() {
	*s = timestampStage{OnFailure: "fudge", OnDuplicate: "fudge"}
}
func (s *timestampStage) Validate() error        { return process.Check(s.toStage()) }
func (s *timestampStage) toStage() process.Stage { return process.Timestamp(*s) }

type truncateStage struct {
	Rules []*truncateRule `alloy:"rule,block"`
}

type truncateRule struct {
	Limit      args.Size `alloy:"limit,attr"`
	Suffix     string    `alloy:"suffix,attr,optional"`
	Sources    []string  `alloy:"sources,attr,optional"`
	SourceType string    `alloy:"source_type,attr,optional"`
}

func (r *truncateRule) SetToDefault() { *r = truncateRule{SourceType: "line"} }
func (r *truncateRule) Validate() error {
	return process.Check((&truncateStage{Rules: []*truncateRule{r}}).toStage())
}

func (s *truncateStage) toStage() process.Stage {
	var out process.Truncate
	for _, r := range s.Rules {
		out.Rules = append(out.Rules, process.TruncateRule{
			Limit:      int64(r.Limit),
			Suffix:     r.Suffix,
			Sources:    r.Sources,
			SourceType: r.SourceType,
		})
	}
	return out
}
