package statsd

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/statsd_exporter/pkg/mapper"
)

// checkPage sends a packet to a new Receiver, and checks that its metrics have the wanted lines.
func checkPage(t *testing.T, mapping, packet string, want ...string) {
	t.Helper()
	r := New(slog.New(slog.DiscardHandler))
	if err := r.Set(Settings{Mapping: mapping, DogStatsD: true}); err != nil {
		t.Fatal(err)
	}
	r.handlePacket(packet)

	families, err := r.Gather()
	var page strings.Builder
	for _, f := range families {
		_, _ = expfmt.MetricFamilyToText(&page, f)
	}
	for _, line := range want {
		if !strings.Contains(page.String(), "\n"+line+"\n") {
			t.Errorf("%q gives no line %s: %v\n%s", packet, line, err, &page)
		}
	}
}

func TestDeprecatedAndUnknownFieldsOfMappingsAreAccepted(t *testing.T) {
	f := func(mapping string, want ...string) {
		t.Helper()
		checkPage(t, mapping, "a.b:2000|ms", want...)
	}
	f("defaults: {timer_type: histogram, buckets: [3]}", `a_b_bucket{le="3"} 1`)
	f("defaults: {quantiles: [{quantile: 0.7, error: 0.01}]}", `a_b{quantile="0.7"} 2`)
	f("defaults: {timer_type: histogram, buckets: [3], histogram_options: {buckets: [4]}}", `a_b_bucket{le="4"} 1`)
	f("defaults: {timer_type: histogram, observer_type: summary}", `a_b{quantile="0.5"} 2`)
	f("mappings: [{match: a.*, name: x, match_metric_type: timer, timer_type: histogram, buckets: [3]}]", `x_bucket{le="3"} 1`)
	f("{defaults: {timer_type: histogram}, mappings: [{match: a.*, name: x, buckets: [3], quantiles: [{quantile: 0.7}]}]}", `x_bucket{le="3"} 1`)
	f("mappings: [{match: a.*, name: x, timer_type: summary, buckets: [3], quantiles: [{quantile: 0.7, error: 0.01}]}]", `x{quantile="0.7"} 2`)
	f("{shared: &s {ver: 1.0, on: yes}, mappings: [{match: a.*, name: x, note: y, labels: *s, ttl: 1h, scale: 2}]}", `x_sum{on="yes",ver="1.0"} 4`)
}

// A field that only the mapper knows would be removed as unknown.
func TestTranslationKnowsEachFieldOfTheMapper(t *testing.T) {
	for theirs, ours := range map[reflect.Type]reflect.Type{
		reflect.TypeFor[mapper.MetricMapping]():        reflect.TypeFor[mappingRule](),
		reflect.TypeFor[mapper.MapperConfigDefaults](): reflect.TypeOf(mappingFile{}.Defaults),
	} {
		known := map[string]bool{"": true}
		for _, typ := range []reflect.Type{ours, reflect.TypeFor[ruleOptions]()} {
			for field := range typ.Fields() {
				known[strings.TrimSuffix(field.Tag.Get("yaml"), ",omitempty")] = true
			}
		}

		for field := range theirs.Fields() {
			if name := field.Tag.Get("yaml"); !known[name] {
				t.Errorf("%s of %s is not translated", name, theirs)
			}
		}
	}
}

func TestExtensionsOfDogStatsDDoNotChangeSeries(t *testing.T) {
	f := func(packet, want string) {
		t.Helper()
		checkPage(t, "", packet, want)
	}
	f("a:1|c|#k:v|c:one\na:1|c|#k:v|c:two", `a{k="v"} 2`)
	f("a:1|c|c:one", "a 1")
	f("a:1|c|@0.5|#container_id:mine|c:one|e:data|card:low|T1700000000", `a{container_id="mine"} 2`)
	f("a:1|c:2|c:4|c", "a 7")
	f("a:1|c|@0.5:3|c", "a 5")
}

func TestConflictsAreCountedWithoutTheirNames(t *testing.T) {
	checkPage(t, "", "a:1|c\na:1|g\nb:1|c\nb:1|g", `statsd_exporter_events_conflict_total{metric_name="",type="gauge"} 2`)
}
