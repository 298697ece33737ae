package compare

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// ExcuseAbsentJobs turns the jobs of which the trial has nothing into jobs that are not compared, because a
// source that was left out may produce them. collected has the jobs of the sources that have run.
func (s *Section) ExcuseAbsentJobs(source string, chosen selector.Selector, collected map[string]bool) {
	var patterns []string
	s.Jobs = slices.DeleteFunc(s.Jobs, func(j Job) bool {
		isAbsent := j.Equal+j.Additional+j.Changed == 0 && !collected[j.Name]
		if isAbsent {
			s.OtherJobs = append(s.OtherJobs, j.Name)
			patterns = append(patterns, regexp.QuoteMeta(strings.ToValidUTF8(j.Name, "")))
		}
		return isAbsent
	})

	switch {
	case len(patterns) > 0:
		rest := append(slices.Clip(chosen), labels.MustNewMatcher(labels.MatchNotRegexp, "job", strings.Join(patterns, "|")))
		text := fmt.Sprintf("some jobs are not compared, because they may come from %s, which is left out; "+
			"if they do, exclude them with --selector '%s'", source, rest)
		s.Error = strings.TrimPrefix(s.Error+"; "+text, "; ")
	case len(s.Jobs) == 0 && s.Error == "":
		s.Error = "the trial has no data, and " + source + " is left out"
	}
}
