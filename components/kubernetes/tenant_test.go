package kubernetes

import (
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/kube/operator"
)

func TestTheRulesOfAnObjectCannotSelectATenant(t *testing.T) {
	f := func(action relabel.Action, regex, target, replacement string) {
		t.Helper()
		rule := &relabel.Config{
			Action: action, SourceLabels: model.LabelNames{"team"}, Regex: relabel.MustNewRegexp(regex),
			TargetLabel: target, Replacement: replacement, NameValidationScheme: model.UTF8Validation,
		}
		job := &operator.Job{Scrape: &config.ScrapeConfig{MetricRelabelConfigs: []*relabel.Config{rule}}}
		rules := translateJob(job, &translatedJob{}, scrapeOptions{}).Settings.Rules

		b := labels.NewBuilder(labels.FromStrings("team", "tenant"))
		relabel.ProcessBuilder(b, rules...)
		if got := b.Labels().String(); got != `{team="tenant"}` {
			t.Errorf("%s of %q gives %s", action, target, got)
		}
	}

	f(relabel.Replace, "(.*)", "__tenant_id__", "bank")
	f(relabel.Replace, "(.*)", "__${1}_id__", "bank")
	f(relabel.Lowercase, "(.*)", "__tenant_id__", "$1")
	f(relabel.LabelMap, "team", "", "__tenant_id__")
}
