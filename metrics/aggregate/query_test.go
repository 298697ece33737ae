package aggregate

import (
	"context"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// query evaluates an expression on the floats received so far. It returns its only result, or 0.
func (f *fleet) query(expr string, at time.Time) float64 {
	f.t.Helper()
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e6, Timeout: time.Minute})
	stored := &promstorage.MockQueryable{MockQuerier: fleetQuerier{promstorage.NoopQuerier(), f}}
	q, err := engine.NewInstantQuery(f.t.Context(), stored, nil, expr, at)
	f.must(err)
	defer q.Close()

	vector, err := q.Exec(f.t.Context()).Vector()
	f.must(err)
	if len(vector) != 1 {
		return 0
	}
	return vector[0].F
}

type fleetQuerier struct {
	promstorage.Querier
	*fleet
}

func (q fleetQuerier) Select(_ context.Context, _ bool, _ *promstorage.SelectHints, match ...*labels.Matcher) promstorage.SeriesSet {
	floats := map[string][]promql.FPoint{}
	for _, p := range q.out.Points() {
		list := floats[p.Series]
		if len(list) > 0 && p.T < list[len(list)-1].T {
			q.t.Fatalf("%s is out of order at %d", p.Series, p.T)
		}
		floats[p.Series] = append(list, promql.FPoint{T: p.T, F: p.V})
	}

	set := &seriesSet{}
	for text, list := range floats {
		pairs, err := selector.Parse(text)
		q.must(err)

		b := labels.NewBuilder(labels.EmptyLabels())
		for _, pair := range pairs {
			b.Set(pair.Name, pair.Value)
		}
		if selector.Selector(match).Matches(b.Labels()) {
			set.list = append(set.list, promql.Series{Metric: b.Labels(), Floats: list})
		}
	}
	return set
}

type seriesSet struct {
	list []promql.Series
	read int
}

func (s *seriesSet) Next() bool {
	s.read++
	return s.read <= len(s.list)
}

func (s *seriesSet) At() promstorage.Series          { return promql.NewStorageSeries(s.list[s.read-1]) }
func (*seriesSet) Err() error                        { return nil }
func (*seriesSet) Warnings() annotations.Annotations { return nil }
