package process

import (
	"fmt"

	"github.com/divvy-collector/divvy/logs/process/times"
)

// Lint describes valid stages that probably do not work as intended.
func Lint(stages []Stage) []string {
	l := linter{names: names{read: map[string]bool{}, written: map[string]bool{}}}
	l.checkStages(placed{}, stages)
	return l.warnings
}

type linter struct {
	names
	writesAny bool // a stage has extracted values whose names depend on the line
	warnings  []string
}

func (l *linter) checkStages(outer placed, stages []Stage) {
	for i, stage := range stages {
		place := placed{stage, outer.inner(i + 1)}
		switch s := stage.(type) {
		case Match:
			l.checkStages(place, s.Stages)
		case JSON:
			l.writesAny = l.writesAny || s.Regex != ""
		case Logfmt:
			l.writesAny = l.writesAny || s.Regex != ""
		case EventLogMessage, WindowsEvent, GeoIP:
			l.writesAny = true
		case Labels:
			l.checkLabels(place, s)
		case Timestamp:
			if f, err := times.New(s.Format, s.Location); err == nil && f.Coarse() {
				l.warn(place, "the format %q names neither day nor hour; write a layout such as 2006-01-02T15:04:05", s.Format)
			}
		}
		stage.names(&l.names)
	}
}

// checkLabels accepts a pipeline that extracts nothing and only copies a label to another name.
func (l *linter) checkLabels(place placed, s Labels) {
	for _, name := range sorted(s.Values) {
		source := or(s.Values[name], name)
		if s.SourceType == extracts && !l.writesAny && !l.written[source] && (source == name || len(l.written) > 0) {
			l.warn(place, "no earlier stage extracts %q, so the label %s is set only for lines that come with a label %[1]s", source, name)
		}
	}
}

func (l *linter) warn(place placed, format string, args ...any) {
	l.warnings = append(l.warnings, fmt.Sprintf("stage %s (%s): ", place.place, Name(place.stage))+fmt.Sprintf(format, args...))
}
