package loki

import (
	"reflect"

	"github.com/divvy-collector/divvy/logs/process"
)

// A stage is one stage.NAME block. Exactly one field is set across all groups.
type stage struct {
	Parsing   parsingStages   `alloy:",squash"`
	Transform transformStages `alloy:",squash"`
	Filter    filterStages    `alloy:",squash"`
}

// parsingStages extract values from lines.
type parsingStages struct {
	CRI             *criStage             `alloy:"cri,block,optional"`
	Docker          *dockerStage          `alloy:"docker,block,optional"`
	EventLogMessage *eventLogMessageStage `alloy:"eventlogmessage,block,optional"`
	GeoIP           *geoIPStage           `alloy:"geoip,block,optional"`
	JSON            *jsonStage            `alloy:"json,block,optional"`
	Logfmt          *logfmtStage          `alloy:"logfmt,block,optional"`
	Pattern         *patternStage         `alloy:"pattern,block,optional"`
	Regex           *regexStage           `alloy:"regex,block,optional"`
	Template        *templateStage        `alloy:"template,block,optional"`
	WindowsEvent    *windowsEventStage    `alloy:"windowsevent,block,optional"`
}

// transformStages change lines, labels, metadata and timestamps.
type transformStages struct {
	Decolorize             *decolorizeStage             `alloy:"decolorize,block,optional"`
	LabelDrop              *labelDropStage              `alloy:"label_drop,block,optional"`
	LabelKeep              *labelKeepStage              `alloy:"label_keep,block,optional"`
	Labels                 *labelsStage                 `alloy:"labels,block,optional"`
	Luhn                   *luhnStage                   `alloy:"luhn,block,optional"`
	Output                 *outputStage                 `alloy:"output,block,optional"`
	Pack                   *packStage                   `alloy:"pack,block,optional"`
	Replace                *replaceStage                `alloy:"replace,block,optional"`
	StaticLabels           *staticLabelsStage           `alloy:"static_labels,block,optional"`
	StructuredMetadata     *structuredMetadataStage     `alloy:"structured_metadata,block,optional"`
	StructuredMetadataDrop *structuredMetadataDropStage `alloy:"structured_metadata_drop,block,optional"`
	Tenant                 *tenantStage                 `alloy:"tenant,block,optional"`
	Timestamp              *timestampStage              `alloy:"timestamp,block,optional"`
	Truncate               *truncateStage               `alloy:"truncate,block,optional"`
}

// filterStages filter, count, join and split lines.
type filterStages struct {
	Drop      *dropStage      `alloy:"drop,block,optional"`
	Limit     *limitStage     `alloy:"limit,block,optional"`
	Match     *matchStage     `alloy:"match,block,optional"`
	Metrics   *metricsStage   `alloy:"metrics,block,optional"`
	Multiline *multilineStage `alloy:"multiline,block,optional"`
	Sampling  *samplingStage  `alloy:"sampling,block,optional"`
	SplitJSON *splitJSONStage `alloy:"split_json,block,optional"`
}

// A stageBlock holds the arguments of a stage.
type stageBlock interface{ toStage() process.Stage }

// findBlock returns the field that is set, or nil.
func (s *stage) findBlock() stageBlock {
	for _, group := range []any{s.Parsing, s.Transform, s.Filter} {
		v := reflect.ValueOf(group)
		for _, f := range v.Fields() {
			if !f.IsNil() {
				return f.Interface().(stageBlock)
			}
		}
	}
	return nil
}

// convertStages converts stage blocks to the engine's stages.
func convertStages(list []stage) []process.Stage {
	var out []process.Stage
	for i := range list {
		if b := list[i].findBlock(); b != nil {
			out = append(out, b.toStage())
		}
	}
	return out
}

// dereferenceValues returns a copy of m in which null becomes "".
func dereferenceValues(m map[string]*string) map[string]string {
	out := make(map[string]string, len(m))
	for name, v := range m {
		out[name] = ""
		if v != nil {
			out[name] = *v
		}
	}
	return out
}
