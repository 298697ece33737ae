package process

import (
	"fmt"

	"github.com/divvy-collector/divvy/logs/timestamps"
)

// Lint describes valid stages that probably do not work as intended.
func Lint(stages []Stage) []string {
	l := linter{read: map[string]bool{}, written: map[string]bool{}}
	l.checkStages(stageRef{}, stages)
	return l.warnings
}

type linter struct {
	valueUsage
	writesAny bool // a stage has extracted values whose names depend on the line
	warnings  []string
}

func (l *linter) checkStages(outer stageRef, stages []Stage) {
	for i, stage := range stages {
		ref := stageRef{stage, outer.childPath(i + 1)}
		switch s := stage.(type) {
		case Match:
			l.checkStages(ref, s.Stages)
		case JSON:
			l.writesAny = l.writesAny || s.Regex != ""
		case Logfmt:
			l.writesAny = l.writesAny || s.Regex != ""
		case EventLogMessage, WindowsEvent, GeoIP:
			l.writesAny = true
		case Labels:
			l.checkLabels(ref, s)
		case Timestamp:
			if f, err := timestamps.NewFormat(s.Format, s.Location); err == nil && f.Coarse() {
				l.warn(ref, "the format %q names neither day nor hour; write a layout such as 2006-01-02T15:04:05",
					s.Format)
			}
		}

		stage.declareValues(&l.valueUsage)
	}
}

// checkLabels warns about labels whose source is not extracted. It accepts a pipeline that extracts
// no values and only copies a label to another name.
func (l *linter) checkLabels(ref stageRef, s Labels) {
	for _, name := range sortedKeys(s.Values) {
		source := orDefault(s.Values[name], name)
		isMissing := s.SourceType == sourceExtracted && !l.writesAny && !l.written[source]
		copiesLabel := source != name && len(l.written) == 0
		if isMissing && !copiesLabel {
			l.warn(ref, "no earlier stage extracts %q, "+
				"so the label %s is set only for lines that come with a label %[1]s", source, name)
		}
	}
}

func (l *linter) warn(ref stageRef, format string, args ...any) {
	prefix := fmt.Sprintf("stage %s (%s): ", ref.path, Name(ref.stage))
	l.warnings = append(l.warnings, prefix+fmt.Sprintf(format, args...))
}
