package statsd

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/statsd_exporter/pkg/mapper"
	"go.yaml.in/yaml/v2"
)

// A mappingFile has the fields of statsd_exporter's format, including the deprecated ones that the
// mapper rejects.
type mappingFile struct {
	Defaults struct {
		Options             ruleOptions `yaml:",inline"`
		GlobDisableOrdering bool        `yaml:"glob_disable_ordering,omitempty"`
	} `yaml:"defaults"`
	Mappings []mappingRule `yaml:"mappings"`
}

type mappingRule struct {
	Options         ruleOptions       `yaml:",inline"`
	Match           string            `yaml:"match"`
	MatchMetricType string            `yaml:"match_metric_type,omitempty"`
	Name            string            `yaml:"name"`
	Labels          map[string]string `yaml:"labels,omitempty"`
	HonorLabels     bool              `yaml:"honor_labels,omitempty"`
	Help            string            `yaml:"help,omitempty"`
	Action          string            `yaml:"action,omitempty"`
	Scale           *float64          `yaml:"scale,omitempty"`
}

// ruleOptions are the fields of a rule that have defaults.
type ruleOptions struct {
	MatchType    mapper.MatchType         `yaml:"match_type,omitempty"`
	TTL          time.Duration            `yaml:"ttl,omitempty"`
	ObserverType mapper.ObserverType      `yaml:"observer_type,omitempty"`
	Summary      *mapper.SummaryOptions   `yaml:"summary_options,omitempty"`
	Histogram    *mapper.HistogramOptions `yaml:"histogram_options,omitempty"`

	// The deprecated forms of the last three.
	TimerType mapper.ObserverType      `yaml:"timer_type,omitempty"`
	Quantiles []mapper.MetricObjective `yaml:"quantiles,omitempty"`
	Buckets   []float64                `yaml:"buckets,omitempty"`
}

// translateMapping replaces the deprecated fields of a mapping and removes the unknown ones.
func translateMapping(text string) (string, error) {
	var file mappingFile
	if err := yaml.Unmarshal([]byte(text), &file); err != nil {
		return "", err
	}

	defaults := &file.Defaults.Options
	defaults.replaceDeprecated()

	for i := range file.Mappings {
		rule := &file.Mappings[i]
		if rule.MatchMetricType == "timer" {
			rule.MatchMetricType = string(mapper.MetricTypeObserver)
		}

		// The deprecated lists of a rule apply only to their own type of observer.
		observer := cmp.Or(rule.Options.ObserverType, rule.Options.TimerType, defaults.ObserverType)
		if observer != mapper.ObserverTypeSummary {
			rule.Options.Quantiles = nil
		}
		if observer != mapper.ObserverTypeHistogram {
			rule.Options.Buckets = nil
		}
		rule.Options.replaceDeprecated()
	}

	translated, err := yaml.Marshal(file)
	return string(translated), err
}

func (o *ruleOptions) replaceDeprecated() {
	o.ObserverType = cmp.Or(o.ObserverType, o.TimerType)
	o.TimerType = ""

	if len(o.Quantiles) > 0 {
		o.Summary = cmp.Or(o.Summary, new(mapper.SummaryOptions))
		if len(o.Summary.Quantiles) == 0 {
			o.Summary.Quantiles = o.Quantiles
		}
		o.Quantiles = nil
	}

	if len(o.Buckets) > 0 {
		o.Histogram = cmp.Or(o.Histogram, new(mapper.HistogramOptions))
		if len(o.Histogram.Buckets) == 0 {
			o.Histogram.Buckets = o.Buckets
		}
		o.Buckets = nil
	}
}

// removeExtensions keeps only the sample rate and the tags after the type of a line. DogStatsD's
// clients add further fields by default. The parser would split each series by the container in
// "|c:ID", and reject a sample for a field that it does not know, such as "|e:DATA".
func removeExtensions(line string) string {
	if strings.Count(line, "|") <= 1+strings.Count(line, "|@")+strings.Count(line, "|#") {
		return line
	}

	fields := strings.Split(line, "|")
	kept := slices.Clone(fields[:2])
	for _, field := range fields[2:] {
		last := kept[len(kept)-1]
		if strings.Contains(last, ":") && !strings.HasPrefix(last, "#") {
			return line // it has several samples, as in "a:1|g:2|c"
		}
		if field == "" || field[0] == '@' || field[0] == '#' {
			kept = append(kept, field)
		}
	}
	return strings.Join(kept, "|")
}
