package series

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	trialStart   = 1_800_000_000
	trialSeconds = 180
)

// A world has a trial, and a model of a receiver. Its times are seconds since the start of the trial.
type world struct {
	*Recorder
	t       *testing.T
	tenant  string
	stored  map[string]*storedSeries
	targets []compare.Target

	limit     int              // of series in a query
	overLimit http.HandlerFunc // nil: no limit
}

type storedSeries struct {
	labels labels.Labels
	points []model.SamplePair
}

func newWorld(t *testing.T, scope string) *world {
	return &world{Recorder: NewRecorder(mustParse(scope)), t: t, stored: map[string]*storedSeries{}}
}

func mustParse(text string) selector.Selector {
	s, err := selector.Parse(text)
	if err != nil {
		panic(err)
	}
	return s
}

// parseLabels adds a default job and instance.
func parseLabels(text string) labels.Labels {
	b := labels.NewBuilder(labels.FromStrings("job", "j", "instance", "i"))
	for _, m := range mustParse(text) {
		b.Set(m.Name, m.Value)
	}
	return b.Labels()
}

func (w *world) record(set labels.Labels, at int, v float64) {
	w.Add(compare.Sample{Tenant: w.tenant, Labels: set, Time: int64(trialStart+at) * 1000, Value: v})
}

func (w *world) store(set labels.Labels, at int, v float64) {
	key := string(set.Bytes(nil))
	if w.stored[key] == nil {
		w.stored[key] = &storedSeries{labels: set}
	}
	point := model.SamplePair{Timestamp: model.TimeFromUnix(int64(trialStart + at)), Value: model.SampleValue(v)}
	w.stored[key].points = append(w.stored[key].points, point)
}

// scrape adds constant series, which spaces separate, for the whole trial.
func (w *world) scrape(ours, theirs string) {
	for at := 0; at < trialSeconds; at += 60 {
		for text := range strings.FieldsSeq(ours) {
			w.record(parseLabels(text), at+3, 1)
		}
		for text := range strings.FieldsSeq(theirs) {
			w.store(parseLabels(text), at+40, 1)
		}
	}
}

func (w *world) serve(out http.ResponseWriter, r *http.Request) {
	if got := r.Header.Get("X-Scope-OrgID"); got != w.tenant {
		w.t.Errorf("the tenant is %q, want %q", got, w.tenant)
	}

	var data any
	var list []any
	switch path := strings.Split(r.URL.Path, "/"); path[3] {
	case "rules":
		data = json.RawMessage(`{"groups":[{"rules":[{"type":"recording","name":"recorded"}]}]}`)
	case "label":
		values := map[string]bool{}
		for _, s := range w.find(r.FormValue("match[]")) {
			values[s.labels.Get(path[4])] = true
		}
		delete(values, "")
		data = slices.Sorted(maps.Keys(values))
	case "series":
		for _, s := range w.find(r.FormValue("match[]")) {
			list = append(list, s.labels)
		}
		data = list
	case "query":
		list = w.query(r)
		if w.overLimit != nil && len(list) > w.limit {
			w.overLimit(out, r)
			return
		}
		data = map[string]any{"resultType": "matrix", "result": list}
	}
	json.NewEncoder(out).Encode(map[string]any{"status": "success", "data": data})
}

func (w *world) query(r *http.Request) []any {
	query := r.FormValue("query")
	i := strings.LastIndex(query, "[")
	length, _ := time.ParseDuration(query[i+1 : len(query)-1])
	seconds, _ := strconv.ParseInt(r.FormValue("time"), 10, 64)
	end := model.TimeFromUnix(seconds)

	list := []any{}
	for _, s := range w.find(query[:i]) {
		points := slices.DeleteFunc(slices.Clone(s.points), func(p model.SamplePair) bool {
			return p.Timestamp > end || p.Timestamp <= end.Add(-length)
		})
		if len(points) > 0 {
			list = append(list, map[string]any{"metric": s.labels, "values": points})
		}
	}
	return list
}

func (w *world) find(text string) (found []*storedSeries) {
	scope := mustParse(text)
	if text != "" && scope.Matches(labels.EmptyLabels()) {
		w.t.Errorf("%s is not valid in PromQL", text)
	}
	for _, s := range w.stored {
		if scope.Matches(s.labels) {
			found = append(found, s)
		}
	}
	return found
}

// check compares, and expects differences in the form "1 missing a; 2 label b".
func (w *world) check(want string) compare.Section {
	w.t.Helper()
	options := newOptions(w.serve)
	options.Targets = w.targets
	section := w.Compare(w.t.Context(), options)

	var found []string
	if section.Error != "" {
		found = append(found, "error")
	}
	for _, job := range section.Jobs {
		for _, d := range job.Differences {
			found = append(found, strings.TrimSpace(fmt.Sprintf("%d %s %s %s", d.Count, d.Kind, d.Name+d.Instance, d.Link)))
		}
	}
	if got := strings.Join(found, "; "); got != want {
		w.t.Errorf("got %q, want %q: %+v", got, want, section)
	}
	return section
}

type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	h(response, r)
	return response.Result(), nil
}

func newOptions(h http.HandlerFunc) compare.Options {
	return compare.Options{
		URL:    &url.URL{Scheme: "http", Host: "receiver.invalid"},
		Client: &http.Client{Transport: handlerTransport(h)},
		Start:  time.Unix(trialStart, 0),
		End:    time.Unix(trialStart+trialSeconds, 0),
	}
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }
}
