package reduce

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/components/prometheus"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/sandbox"
)

const (
	writerID   = "prometheus.remote_write.out"
	baseConfig = `
		prometheus.scrape "pods" {
			targets = [{__address__ = "a:1", job = "shop"}, {__address__ = "b:1", job = "rare", __scrape_interval__ = "3m"}]
			scrape_interval = "15s"
			forward_to = [prometheus.remote_write.out.receiver]
		}
		prometheus.remote_write "out" {
			external_labels = {host = "a"}
			endpoint {
				url = "http://receiver.example/"
				write_relabel_config {
					source_labels = ["team"]
					target_label = "owner"
				}
				write_relabel_config {
					source_labels = ["__name__", "team"]
					regex = "old;a"
					target_label = "__name__"
					replacement = "new"
				}
			}
		}
	`
)

// A testFleet has two nodes, each with the series of five pods.
type testFleet struct {
	t          *testing.T
	series     [2][]labels.Labels
	components string // beside baseConfig
	selector   string
	accepted   []queries.Acceptance
}

// newFleet returns a fleet whose pods have the given metrics. "m a=1,2" stands for two series, and POD for
// the name of the pod.
func newFleet(t *testing.T, metrics ...string) *testFleet {
	t.Chdir(t.TempDir())
	f := &testFleet{t: t}
	f.setMetrics(metrics...)
	return f
}

func (f *testFleet) setMetrics(metrics ...string) {
	f.series = [2][]labels.Labels{}
	for pod := range 10 {
		for _, m := range metrics {
			text := strings.ReplaceAll("job=shop instance=POD __name__="+m, "POD", fmt.Sprint("p", pod))
			for _, series := range expandLabels(labels.EmptyLabels(), strings.Fields(text)) {
				if !slices.Contains(slices.Concat(f.series[:]...), series) {
					f.series[pod%2] = append(f.series[pod%2], series)
				}
			}
		}
	}
}

func expandLabels(base labels.Labels, fields []string) (all []labels.Labels) {
	if len(fields) == 0 {
		return []labels.Labels{base}
	}

	name, values, _ := strings.Cut(fields[0], "=")
	for value := range strings.SplitSeq(values, ",") {
		all = append(all, expandLabels(labels.NewBuilder(base).Set(name, value).Labels(), fields[1:])...)
	}
	return all
}

func newSnapshot(series []labels.Labels) volume.Snapshot {
	var table []labels.Label
	rows := make([][]uint32, len(series))
	for i, s := range series {
		s.Range(func(l labels.Label) {
			if !slices.Contains(table, l) {
				table = append(table, l)
			}
			rows[i] = append(rows[i], uint32(slices.Index(table, l)))
		})
	}

	read := func(id uint32) (name, value []byte) { return []byte(table[id].Name), []byte(table[id].Value) }
	timed := map[string]map[string]bool{"shop": {"cadvisor": true}}
	return volume.Snapshot{Size: len(rows), Labels: len(table), Label: read, Series: slices.Values(rows), TimedInstances: timed}
}

func (f *testFleet) survey(removals []volume.Removal) (sum volume.Survey) {
	for _, series := range f.series {
		sum.Add(newSnapshot(series).Survey(writerID, volume.SurveyQuery{Selector: f.selector, Removals: removals}))
	}
	return sum
}

func (f *testFleet) countRemaining(removals []volume.Removal) (counts []int64, err error) {
	survey := f.survey(removals)
	for i := range removals {
		counts = append(counts, survey.CountRemaining(i))
	}
	return counts, nil
}

func (f *testFleet) describeRunning() plan.State {
	f.t.Helper()
	kinds := []component.Kind{prometheus.Scrape(), prometheus.Relabel(), prometheus.Aggregate(), prometheus.RemoteWrite()}
	config, err := sandbox.Load(pipeline.Config{Kinds: kinds}, map[string][]byte{"a.alloy": []byte(baseConfig + f.components)}, nil)
	f.check(err)
	return plan.State{Model: plan.DescribeConfig(configdiff.Block{}, config), Series: []volume.Sample{{Component: writerID}}}
}

// readQueries returns a set of the alerts A, B and so on. "NAME := QUERY" is a recording rule.
func (f *testFleet) readQueries(texts []string) *queries.Set {
	f.t.Helper()
	var file []byte
	for i, text := range texts {
		if name, query, ok := strings.Cut(text, " := "); ok {
			file = fmt.Appendf(file, "- {record: %q, expr: %q}\n", name, query)
		} else {
			file = fmt.Appendf(file, "- {alert: %c, expr: %q}\n", 'A'+i, text)
		}
	}
	f.check(os.WriteFile("q.yaml", file, 0o644))

	set, err := queries.Read("q.yaml")
	f.check(err)
	set.Accept(f.accepted)
	return set
}

func (f *testFleet) propose(texts ...string) Result {
	f.t.Helper()
	match, err := selector.Parse(f.selector)
	f.check(err)

	fleet := Fleet{Running: f.describeRunning(), Selector: match, Survey: f.survey(nil), CountRemaining: f.countRemaining}
	fleet.SurveySelected = func(s selector.Selector) (volume.Survey, error) {
		narrowed := *f
		narrowed.selector = s.String()
		return narrowed.survey(nil), nil
	}

	result, err := Propose(fleet, f.readQueries(texts))
	f.check(err)
	return result
}

// accept adds a blocker's entries by way of their text, as a user does.
func (f *testFleet) accept(b Blocker) {
	f.t.Helper()
	list, err := queries.ReadAcceptances(strings.NewReader(queries.FormatAcceptances(b.ListAcceptances())))
	f.check(err)
	f.accepted = append(f.accepted, list...)
}

func (f *testFleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func checkRules(t *testing.T, rules []Rule, want ...string) {
	t.Helper()
	var got []string
	for _, r := range rules {
		line := fmt.Sprintf("%s %d to %d: %s", r.Metric, r.Series, r.After, r.Describe())
		if r.Action == Aggregate {
			line += strings.TrimSpace(fmt.Sprintf("; %s %s", r.Interval, r.Function))
		}
		got = append(got, line)
	}

	if !slices.Equal(got, want) {
		t.Errorf("the rules are %q, want %q", got, want)
	}
}
