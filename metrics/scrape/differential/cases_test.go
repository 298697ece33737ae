package differential

import (
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	promscrape "github.com/prometheus/prometheus/scrape"

	"github.com/divvy-collector/divvy/metrics/scrape"
)

func TestTextEqualsPrometheus(t *testing.T) {
	compareScrapes(t, nil,
		textPage("# HELP x the x", "# TYPE x counter", `x{a="b"} 1`, `x{a="c"} 2.5e3`, "y NaN", "z +Inf"),
		textPage("# HELP x the x", "# TYPE x counter", `x{a="b"} 2`, `x{a="c"} 2.5e-3`, "y 1", "z -Inf"),
		textPage("z 0x10", "y 1"), // a parse error
		textPage(`x{a="c"} 7`, "y 1"),
		textPage("y 1", `x{a="c"} 8`, `x{a="b"} 9`, "new 1"),
		textPage(),
		textPage("y 1", "", "  ", "# a comment", "x 1"),
	)
}

func TestCompressionEqualsPrometheus(t *testing.T) {
	off := configSetting("enable_compression: false", func(c *scrape.Config) { c.Compression = false })
	compareScrapes(t, []setting{off}, textPage("x 1"), textPage("x 2"))
}

func TestBoundariesEqualPrometheus(t *testing.T) {
	compareScrapes(t, nil,
		textPage("# TYPE h histogram", `h_bucket{le="1"} 1`, `h_bucket{le="1.0"} 1`, `h_bucket{le="+Inf"} 2`, "h_sum 3", "h_count 2",
			"# TYPE s summary", `s{quantile="0.50"} 1`, `s{quantile="1"} 1`, `other{le="1"} 1`),
		textPage("# TYPE h untyped", `h_bucket{le="1"} 1`, `h_bucket{le="5"} 1`),
	)
}

func TestNamesEqualPrometheus(t *testing.T) {
	script := []response{
		textPage(`{"a.b",c="d"} 1`, `{"a.b", "c.d"="e\"f\\g\nh"} 1`, `x{c="\x"} 2`),
		textPage(`x{é="d"} 1`), textPage(` lead 1`), textPage(`x{a="1",a="2"} 1`), textPage(`x{a=""} 1`, "y 1"), textPage("x 1"),
	}
	compareScrapes(t, nil, script...)
	legacy := configSetting("metric_name_validation_scheme: legacy", func(c *scrape.Config) {
		c.ValidationScheme, c.EscapingScheme = model.LegacyValidation, model.UnderscoreEscaping
	})
	compareScrapes(t, []setting{legacy}, script...)
}

func TestHonorLabelsEqualsPrometheus(t *testing.T) {
	script := []response{
		textPage(`x{job="mine",instance="me",exported_job="theirs"} 1`, `y{job=""} 1`, "z 1"),
		textPage(`x{job="mine",exported_exported_job="a",exported_job="b"} 1`),
	}
	compareScrapes(t, nil, script...)
	compareScrapes(t, []setting{configSetting("honor_labels: true", func(c *scrape.Config) { c.HonorLabels = true })}, script...)
}

func TestTimestampsEqualPrometheus(t *testing.T) {
	script := []response{
		textPage("x 1 1000", "y 1", "z 1 1000"),
		textPage("x 2 2000", "y 1 2000", "z 1 1000"),
		textPage("x 3 1500", "y 2", "far 1 99999999999999"),
		textPage("z 4 4000", "z 5 5000", "far 2"),
		textPage("far 1 99999999999999"),
		textPage("z 6"),
	}
	compareScrapes(t, nil, script...)
	compareScrapes(t, []setting{configSetting("honor_timestamps: false", func(c *scrape.Config) { c.HonorTimestamps = false })}, script...)
	// A series that returns with a timestamp before its own staleness marker is treated as new,
	// because it is no longer cached. A repeated sample ends its series in Prometheus' agent, but neither
	// in its server nor here: see TestRepeatedSampleKeepsItsSeries.
	script[1] = textPage("x 2 2000", "y 1 2000", "z 1 999")
	compareScrapes(t, []setting{configSetting("track_timestamps_staleness: true", func(c *scrape.Config) { c.TrackTimestamps = true })}, script[:3]...)
}

func TestDuplicatesEqualPrometheus(t *testing.T) {
	compareScrapes(t, nil,
		textPage("x 1", "x 2", `y{a="1",b="2"} 1`, `y{b="2",a="1"} 2`, "z 1"),
		textPage("x 1", "x 2", `y{a="1",b="2"} 1`, `y{b="2",a="1"} 2`, "z 1"),
		textPage("x 3", `y{a="1",b="2"} 4`, "z 1"),
		textPage(`y{a="1",b="2"} 1`, `y{b="2",a="1"} 2`, "z 1", "x 3", "x 4"),
		textPage("z 1", "z 1", "z 1"),
	)
}

func TestOrderDoesNotMatter(t *testing.T) {
	compareScrapes(t, nil,
		textPage("a 1", "b 1", "c 1", "d 1"), textPage("d 2", "c 2", "b 2", "a 2"), textPage("b 3", "a 3", "b 4", "d 3"),
		textPage("a 1", "e 1", "b 1", "f 1", "c 1", "d 1"), textPage("f 1", "a 1"),
	)
}

func TestFailingTargetEqualsPrometheus(t *testing.T) {
	good := textPage("x 1", "y 1")
	compareScrapes(t, nil,
		response{status: 503}, good, response{status: 500}, response{status: 404}, good,
		response{drop: true}, good, response{stall: true}, good, response{}, good, response{media: mediaText}, good,
	)
}

func TestContentTypesEqualPrometheus(t *testing.T) {
	script := []response{
		{body: "x 1\n", media: mediaText}, {body: "x 2\n# EOF\n"}, {body: "x 3\n# EOF\n", media: "text/html"},
		{body: "x 4\n# EOF\n", media: ";;"}, {body: "x 5", media: "text/plain"}, {body: "# TYPE x gauge\n", media: mediaOM},
		{body: "x 7\n# EOF\n", media: mediaOM}, {body: "x 8\n", media: mediaProto},
	}
	compareScrapes(t, nil, script...)
	text := configSetting("fallback_scrape_protocol: PrometheusText0.0.4", func(c *scrape.Config) { c.Fallback = scrape.PrometheusText004 })
	compareScrapes(t, []setting{text}, script...)
	om := configSetting("fallback_scrape_protocol: OpenMetricsText1.0.0", func(c *scrape.Config) { c.Fallback = scrape.OpenMetrics100 })
	compareScrapes(t, []setting{om}, script...)
}

func TestLimitsEqualPrometheus(t *testing.T) {
	f := func(yaml string, ours func(*scrape.Config), script ...response) {
		t.Helper()
		compareScrapes(t, []setting{configSetting(yaml, ours)}, script...)
	}
	f("sample_limit: 2", func(c *scrape.Config) { c.Limits.Samples = 2 },
		textPage("x 1", "y 1"), textPage("x 1", "x 2", "y 1"), textPage("x 1"))
	f("label_limit: 4", func(c *scrape.Config) { c.Limits.Labels = 4 },
		textPage(`x{a="1"} 1`), textPage(`x{a="1",b="2"} 1`), textPage("x 1"))
	f("label_name_length_limit: 9", func(c *scrape.Config) { c.Limits.LabelNameLength = 9 },
		textPage(`x{a="1"} 1`), textPage(`x{aaaaaaaaaa="1"} 1`), textPage("x 1"))
	f("label_value_length_limit: 9", func(c *scrape.Config) { c.Limits.LabelValueLength = 9 },
		textPage(`x{a="1"} 1`), textPage(`x{a="aaaaaaaaaa"} 1`), textPage("x 1"))
	f("body_size_limit: 64B", func(c *scrape.Config) { c.Limits.BodyBytes = 64 },
		textPage("x 1"), textPage("x 1", strings.Repeat("# a long comment\n", 10)), textPage("x 1"))
	f("target_limit: 1", func(c *scrape.Config) { c.TargetLimit = 1 }, textPage("x 1"), textPage("x 1"))
}

func TestExtraMetricsEqualPrometheus(t *testing.T) {
	compareScrapes(t, []setting{
		configSetting("extra_scrape_metrics: true", func(c *scrape.Config) { c.ExtraMetrics = true }),
		configSetting("sample_limit: 7", func(c *scrape.Config) { c.Limits.Samples = 7 }),
		configSetting("body_size_limit: 64B", func(c *scrape.Config) { c.Limits.BodyBytes = 64 }),
	}, textPage("x 1"), textPage("x 1", strings.Repeat("# a long comment\n", 10)), response{status: 500}, response{drop: true}, textPage("x 1"))
}

func TestOpenMetricsEqualsPrometheus(t *testing.T) {
	compareScrapes(t, nil,
		omPage("# TYPE x counter", "# UNIT x_seconds seconds", `x_total{a="b"} 1 # {trace="1"} 0.5`, "x_created 1e3", "# TYPE g gauge", "g 1 2.5"),
		omPage("# TYPE x counter", `x_total{a="b"} 2 # {trace="2"} 0.5 3`, "x_created 1e3", "# TYPE g gauge", "g 1 3.5"),
		omPage("# TYPE x counter", `x_total{a="b"} 2 # {trace="2"} 0.5 3`, "# TYPE g gauge", "g 1 4.5"),
		omPage("# TYPE x counter", `x_total{a="b"} 2 # {trace="1"} 0.5 2`, "# TYPE g gauge", "g 2"),
		response{media: mediaOM, body: "# TYPE g gauge\n"}, // no EOF
		omPage("# TYPE h histogram", `h_bucket{le="1"} 1 # {t="a"} 1 1`, `h_bucket{le="+Inf"} 1 # {t="b"} 2 1`, "h_sum 1", "h_count 1"),
		omPage("# TYPE i info", `i_info{v="1"} 1`, "# TYPE s stateset", `s{s="a"} 1`, `s{s="b"} 0`),
	)
}

func TestMetadataEqualsPrometheus(t *testing.T) {
	md := featureSetting(func(o *promscrape.Options) { o.AppendMetadata = true }, func(c *scrape.Config) { c.HonorMetadata = true })
	compareScrapes(t, []setting{md},
		textPage("# HELP x the \\\\ x", "# TYPE x counter", `x{a="b"} 1`, `x{a="c"} 1`, "y 1"),
		textPage("# HELP x another x", "# TYPE x counter", `x{a="b"} 1`, `x{a="c"} 1`, "y 1"),
		textPage("# HELP x another x", "# TYPE x gauge", `x{a="b"} 1`, `x{a="c"} 1`, "y 1"),
		textPage("# TYPE h histogram", `h_bucket{le="1"} 1`, "h_sum 1", "h_count 1", "h_other 1", "# TYPE c_total counter", "c_total 1"),
	)
	compareScrapes(t, []setting{md},
		omPage("# TYPE x_seconds counter", "# UNIT x_seconds seconds", "# HELP x_seconds the x", "x_seconds_total 1"),
		omPage("# TYPE x_seconds counter", "# UNIT x_seconds seconds", "# HELP x_seconds other", "x_seconds_total 1"),
	)
}

func TestTypeAndUnitLabelsEqualPrometheus(t *testing.T) {
	on := featureSetting(func(o *promscrape.Options) { o.EnableTypeAndUnitLabels = true }, func(c *scrape.Config) { c.TypeAndUnitLabels = true })
	compareScrapes(t, []setting{on},
		textPage("# TYPE x counter", "x 1", "y 2"), omPage("# TYPE x_seconds counter", "# UNIT x_seconds seconds", "x_seconds_total 1"), textPage("x 1"))
}

func TestClassicConversionEqualsPrometheus(t *testing.T) {
	on := configSetting("convert_classic_histograms_to_nhcb: true", func(c *scrape.Config) { c.ConvertToNHCB = true })
	classic := configSetting("always_scrape_classic_histograms: true", func(c *scrape.Config) { c.ClassicHistograms = true })
	script := []response{
		textPage("# TYPE h histogram", `h_bucket{le="1"} 1`, `h_bucket{le="2"} 2`, `h_bucket{le="+Inf"} 2`, "h_sum 3", "h_count 2", "y 1"),
		textPage("# TYPE h histogram", `h_bucket{le="1"} 2`, `h_bucket{le="2"} 3`, `h_bucket{le="+Inf"} 3`, "h_sum 4", "h_count 3", "y 1"),
		textPage("y 1"),
	}
	compareScrapes(t, []setting{on}, script...)
	compareScrapes(t, []setting{on, classic}, script...)
}
