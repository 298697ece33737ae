package queries

import (
	"cmp"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
)

// lookback is how far Prometheus searches for the latest sample of a series, by default.
const lookback = 5 * time.Minute

// RaiseInterval returns the Effect of scraping series at a longer interval.
func RaiseInterval(scope Scope, interval time.Duration) Effect {
	judge := func(u use) outcome {
		for _, node := range u.path {
			if matrix, ok := node.(*parser.MatrixSelector); ok {
				return u.judgeRange(matrix, interval)
			}
		}

		if interval >= lookback && u.listed == "" {
			return breaks("finds no sample that is older than %s", model.Duration(lookback))
		}
		return safe
	}
	return Effect{scope: scope, judge: judge}
}

// defaultSourceInterval is Grafana's scrape interval for a data source that sets none.
const defaultSourceInterval = 15 * time.Second

// addDataSource records the scrape interval if an object, the value of key, defines a Prometheus data source.
func (f *File) addDataSource(o object, key string) {
	isDefinition := key == "datasources" || o["jsonData"] != nil
	if !isDefinition || !strings.Contains(lookup[string](o, "type"), "prometheus") {
		return
	}

	interval, _ := model.ParseDuration(lookup[string](o, "jsonData", "timeInterval"))
	f.sourceIntervals = append(f.sourceIntervals, cmp.Or(time.Duration(interval), defaultSourceInterval))
}

// findSourceInterval returns the shortest scrape interval of the data sources, or 0 if there are none.
func (s *Set) findSourceInterval() (shortest time.Duration) {
	for _, f := range s.Files {
		for _, interval := range f.sourceIntervals {
			shortest = min(cmp.Or(shortest, interval), interval)
		}
	}
	return shortest
}
