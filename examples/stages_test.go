package examples

import (
	"context"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/mmdb"
	"github.com/divvy-collector/divvy/testkit/reference"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
	"github.com/divvy-collector/divvy/web/manual"
)

// A stageExample is the example below the heading of a stage.
type stageExample struct {
	stages  string
	labels  string // as for divvy try --labels
	input   string
	output  string
	metrics string // may be empty
}

// stageExamplePattern matches the whole text below the heading of a stage. Its groups are the fields
// of stageExample.
var stageExamplePattern = regexp.MustCompile("(?s)^[^\n]+\n\n" +
	"```alloy stages\n(.+?)```\n\n" +
	"Input(?:, with `--labels (\\S+)`)?:\n\n```text\n(.+?)```\n\n" +
	"Output:\n\n```text\n(.+?)```" +
	"(?:\n\nMetrics:\n\n```text\n(.+?)```)?$")

func TestEveryStageHasAnExampleWithItsResult(t *testing.T) {
	page, _ := docs.ReadPage("reference/loki.process")
	texts := manual.ParseReference(page).BlockTexts

	t.Chdir(t.TempDir())
	writeCityDatabase(t)

	for _, stage := range listStages(t) {
		t.Run(stage, func(t *testing.T) {
			m := stageExamplePattern.FindStringSubmatch(texts[stage])
			if m == nil {
				t.Fatalf("docs/reference/loki.process.md has no example below the heading of %s, in the form of the others", stage)
			}
			e := stageExample{stages: m[1], labels: m[2], input: m[3], output: m[4], metrics: m[5]}

			if !strings.Contains(e.stages, stage+" {") {
				t.Errorf("the example does not use %s", stage)
			}
			if got := formatConfig(t, stage, []byte(e.stages)); got != e.stages {
				t.Errorf("formatted, the example is:\n%s", got)
			}

			// Virtual time makes the results of stage.limit and stage.multiline independent of the load.
			synctest.Test(t, e.check)
		})
	}
}

// listStages returns the names of the stages that loki.process accepts.
func listStages(t *testing.T) (stages []string) {
	kinds := components.All()
	process := kinds[slices.IndexFunc(kinds, func(k component.Kind) bool { return k.Name == "loki.process" })]

	for _, a := range reference.Arguments(process.Arguments(), func(reflect.Type) bool { return false }) {
		if a.Parent == "" && strings.HasPrefix(a.Name, "stage.") {
			stages = append(stages, a.Name)
		}
	}

	if len(stages) == 0 {
		t.Fatal("loki.process has no stages")
	}
	return stages
}

// writeCityDatabase writes the file that the example of stage.geoip names.
func writeCityDatabase(t *testing.T) {
	db := mmdb.Build(203, map[string]any{
		"city":    map[string]any{"names": map[string]any{"en": "Kassel"}},
		"country": map[string]any{"iso_code": "DE"},
	})
	if err := os.WriteFile("city.mmdb", db, 0o600); err != nil {
		t.Fatal(err)
	}
}

// check runs the example as divvy try does, and compares the results.
func (e stageExample) check(t *testing.T) {
	source := "loki.process \"app\" {\nforward_to = []\n" + e.stages + "}\n"
	config, err := sandbox.Load(newPipelineConfig(t), map[string][]byte{"config.alloy": []byte(source)}, nil)
	if err != nil {
		t.Fatal(err)
	}

	var metrics metricsSnapshot
	config.Components[0].Kind = metrics.wrapKind(config.Components[0].Kind)

	labels, err := rules.Labels(e.labels)
	if err != nil {
		t.Fatal(err)
	}
	lines, err := config.Run(t.Context(), sandbox.Input{
		Component: "loki.process.app",
		Labels:    labels,
		Text:      strings.ReplaceAll(e.input, "␛", "\x1b"),
	})
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(e.output, strings.Join(lines, "\n")+"\n"); diff != "" {
		t.Errorf("output (-page +actual):\n%s", diff)
	}
	if diff := cmp.Diff(e.metrics, metrics.formatNamedIn(t, e.metrics)); diff != "" {
		t.Errorf("metrics (-page +actual):\n%s", diff)
	}
}

// A metricsSnapshot holds the metrics that a component had before it stopped, which removes them.
type metricsSnapshot struct {
	families []*dto.MetricFamily
	err      error
}

// wrapKind returns a component type whose instance fills the snapshot.
func (s *metricsSnapshot) wrapKind(kind component.Kind) component.Kind {
	build := func(env component.Env, args any) (component.Instance[any], error) {
		registry := prometheus.NewRegistry()
		env.Registry = registry

		running, err := kind.Build(env, args)
		gather := func() { s.families, s.err = registry.Gather() }
		return observedInstance{Running: running, beforeStop: gather}, err
	}
	return component.Derived{Name: kind.Name, Arguments: kind.Arguments, Exports: kind.Exports, Build: build}.Kind().As(kind.Role, kind.Traits)
}

var metricsComment = regexp.MustCompile(`(?m)^#.*\n`)

// formatNamedIn returns all samples of the metrics whose names occur in text.
func (s *metricsSnapshot) formatNamedIn(t *testing.T, text string) string {
	if s.err != nil {
		t.Fatal(s.err)
	}

	var page strings.Builder
	for _, family := range s.families {
		if !strings.Contains(text, family.GetName()) {
			continue
		}
		if _, err := expfmt.MetricFamilyToText(&page, family); err != nil {
			t.Fatal(err)
		}
	}
	return metricsComment.ReplaceAllString(page.String(), "")
}

// An observedInstance calls a function before its component stops.
type observedInstance struct {
	component.Running
	beforeStop func()
}

func (i observedInstance) Run(ctx context.Context) error {
	delayed, stop := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() {
		i.beforeStop()
		stop()
	})
	return i.Running.Run(delayed)
}
