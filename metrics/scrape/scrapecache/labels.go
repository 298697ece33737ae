package scrapecache

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry"
)

var errNoName = errors.New("metric name is missing")

// completeLabels adds the target's labels to lset and validates the result. An error fails the
// whole scrape, because a partial result would hide that the target is faulty.
func (r *Rules) completeLabels(lset telemetry.Labels, target *Target) (telemetry.Labels, error) {
	// The scheme applies to the names on the page. Those of the target come from rules, which allow UTF-8.
	hasValidNames := lset.IsValid(r.ValidationScheme)
	lset = target.addLabels(lset, r.HonorLabels)

	if !lset.Has(model.MetricNameLabel) {
		return lset, errNoName
	}
	if !hasValidNames || !lset.IsValid(model.UTF8Validation) {
		err := fmt.Errorf("metric name or label name is invalid: %s", lset)
		return lset, condition.Wrap(err, condition.Condition{Detail: r.describeInvalid(lset, target)})
	}
	if name, twice := lset.HasDuplicateLabelNames(); twice {
		cause := fmt.Sprintf("label %q is given twice", name)
		return lset, condition.Wrap(fmt.Errorf("%s: %s", cause, lset), condition.Condition{Detail: cause})
	}
	return lset, nil
}

// describeInvalid names the part of lset that is invalid.
func (r *Rules) describeInvalid(lset telemetry.Labels, target *Target) string {
	cause := fmt.Sprintf("the metric name %.100q is invalid", lset.Get(model.MetricNameLabel))
	lset.Range(func(l labels.Label) {
		switch {
		case !r.ValidationScheme.IsValidLabelName(l.Name) && !target.Labels.Has(l.Name):
			cause = fmt.Sprintf("the label name %.100q is invalid", l.Name)
		case !model.LabelValue(l.Value).IsValid():
			cause = fmt.Sprintf("the value of the label %.100q is invalid UTF-8", l.Name)
		}
	})
	return cause
}

// isEnforced reports whether a label of the target wins even with honor_labels.
func (t *Target) isEnforced(name string) bool {
	return name == telemetry.TenantLabel || (t.EnforcesNamespace && name == telemetry.NamespaceLabel)
}

// addLabels merges the target's labels into lset. On a conflict, the series' label wins if honor is set,
// and is renamed to exported_… otherwise. Its tenant label is always renamed, so that a target
// cannot write to another tenant.
func (t *Target) addLabels(lset telemetry.Labels, honor bool) telemetry.Labels {
	lb := labels.NewBuilder(lset)
	var renamed []labels.Label
	if own := lset.Get(telemetry.TenantLabel); own != "" {
		renamed = append(renamed, labels.Label{Name: telemetry.TenantLabel, Value: own})
		lset = lb.Del(telemetry.TenantLabel).Labels()
		lb.Reset(lset)
	}

	t.Labels.Range(func(l labels.Label) {
		// An empty value must not remove an enforced label either.
		mayStay := !t.isEnforced(l.Name) || lset.Get(l.Name) == l.Value
		if honor && lset.Has(l.Name) && mayStay {
			return
		}
		if val := lset.Get(l.Name); val != "" {
			renamed = append(renamed, labels.Label{Name: l.Name, Value: val})
		}
		lb.Set(l.Name, l.Value)
	})

	// Shorter names first, so that a then exported_a end up as exported_a
	// and exported_exported_a.
	slices.SortStableFunc(renamed, func(a, b labels.Label) int { return len(a.Name) - len(b.Name) })
	for _, l := range renamed {
		name := model.ExportedLabelPrefix + l.Name
		for lb.Get(name) != "" {
			name = model.ExportedLabelPrefix + name
		}
		lb.Set(name, l.Value)
	}
	return lb.Labels()
}

// checkLabels returns an error if lset exceeds a label limit.
func (l *Limits) checkLabels(lset telemetry.Labels) error {
	name := lset.Get(model.MetricNameLabel)
	if n := lset.Len(); l.Labels > 0 && n > int(l.Labels) {
		return fmt.Errorf("label_limit exceeded (metric: %.50s, number of labels: %d, limit: %d)", name, n, l.Labels)
	}

	if l.LabelNameLength == 0 && l.LabelValueLength == 0 {
		return nil
	}
	return lset.Validate(func(lab labels.Label) error {
		if n := len(lab.Name); l.LabelNameLength > 0 && n > int(l.LabelNameLength) {
			return fmt.Errorf("label_name_length_limit exceeded (metric: %.50s, label name: %.50s, length: %d, limit: %d)",
				name, lab.Name, n, l.LabelNameLength)
		}
		if n := len(lab.Value); l.LabelValueLength > 0 && n > int(l.LabelValueLength) {
			return fmt.Errorf("label_value_length_limit exceeded "+
				"(metric: %.50s, label name: %.50s, value: %.50q, length: %d, limit: %d)",
				name, lab.Name, lab.Value, n, l.LabelValueLength)
		}
		return nil
	})
}
