package process

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A stageRef is a stage with its path in the configuration: "4.2" is the second stage nested in the
// fourth.
type stageRef struct {
	stage Stage
	path  string
}

// childPath returns the path of the n-th nested stage.
func (r stageRef) childPath(n int) string {
	if r.path == "" {
		return strconv.Itoa(n)
	}
	return r.path + "." + strconv.Itoa(n)
}

// String returns the path and the name, as in "2 stage.labels".
func (r stageRef) String() string { return r.path + " stage." + Name(r.stage) }

// Name returns the name that a stage has in the configuration.
func Name(s Stage) string {
	_, name, _ := strings.Cut(fmt.Sprintf("%T", s), ".")
	switch name {
	case "EventLogMessage", "GeoIP", "WindowsEvent":
		return strings.ToLower(name)
	}

	var out strings.Builder
	for i, c := range name {
		if i > 0 && isUpper(name[i]) && !isUpper(name[i-1]) {
			out.WriteByte('_')
		}
		out.WriteRune(c)
	}
	return strings.ToLower(out.String())
}

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }

// describeOutcome explains why a line did not continue after a stage. split is true if the stage
// emitted other lines for it.
func describeOutcome(s Stage, split bool) string {
	switch s := s.(type) {
	case CRI:
		return "waits for the rest of the line"
	case Multiline:
		return "waits for more lines"
	case SplitJSON:
		if split {
			return "a line for each element"
		}
		return describeDrop("split_json_empty", "the list is empty")
	case JSON:
		return describeDrop("json_malformed", "the text is not a JSON object")
	case Drop:
		return describeDrop(s.Reason, s.describeConditions())
	case Match:
		return describeDrop(s.Reason, "selector = "+s.Selector)
	case Sampling:
		return describeDrop(s.Reason, fmt.Sprintf("rate = %v", s.Rate))
	case Limit:
		return describeDrop(reasonRateLimit, fmt.Sprintf("over %v lines a second", s.Rate))
	}
	return "dropped"
}

// describeDrop describes a dropped line. reason is the label of the metric.
func describeDrop(reason, detail string) string {
	return fmt.Sprintf("dropped (%s): %s", reason, detail)
}

func (s Drop) describeConditions() string {
	var out []string
	add := func(set bool, format string, v any) {
		if set {
			out = append(out, fmt.Sprintf(format, v))
		}
	}

	add(s.Source != "", "source = %q", s.Source)
	add(s.Value != "", "value = %q", s.Value)
	add(s.Expression != "", "expression = %q", s.Expression)
	add(s.LongerThan > 0, "longer than %d bytes", s.LongerThan)
	add(s.OlderThan > 0, "older than %v", s.OlderThan.Round(time.Millisecond))
	return strings.Join(out, ", ")
}
