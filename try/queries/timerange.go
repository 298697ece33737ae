package queries

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// shortestMenuRange is the shortest time range in Grafana's menu.
const shortestMenuRange = 5 * time.Minute

// findTimeRange returns the relative time range that a dashboard, a panel or the query of a Grafana
// alert sets, or 0.
func (d dashboard) findTimeRange(o object) time.Duration {
	if from := cmp.Or(lookup[string](o, "timeFrom"), lookup[string](o, "queryOptions", "timeFrom")); from != "" {
		if name, length := cutReference(from); length > 0 {
			return findShortest(d.variables[name].values, from[length:])
		}
		return measureRange(from, "now")
	}

	if seconds := lookup[object](o, "relativeTimeRange"); seconds != nil {
		return measureRange(fmt.Sprint(seconds["from"], "s"), fmt.Sprint(seconds["to"], "s"))
	}

	for _, key := range []string{"time", "timeSettings"} {
		if from := lookup[string](o, key, "from"); from != "" {
			return measureRange(from, lookup[string](o, key, "to"))
		}
	}
	return 0
}

// measureRange returns the duration between two relative times, or 0. An end in another form counts
// as now.
func measureRange(from, to string) time.Duration { return max(0, parseAge(from)-parseAge(to)) }

// parseAge returns the age of a time such as now-5m or 5m, or 0.
func parseAge(text string) time.Duration {
	age, _ := model.ParseDuration(strings.TrimPrefix(text, "now-"))
	return time.Duration(age)
}
