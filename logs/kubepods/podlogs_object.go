package kubepods

import (
	"errors"
	"fmt"
	"strings"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/divvy-collector/divvy/kube/watch"
)

// A podSelection is a parsed PodLogs object: its selectors and relabelling rules.
type podSelection struct {
	object           *watch.Custom // a change of the object replaces it
	job              string
	pods, namespaces labels.Selector
	rules            []*relabel.Config
	onlyNamespace    string // to which the object is restricted; empty: none
}

func parsePodLogs(p *watch.PodLogs) (c podSelection, err error) {
	var errs [2]error
	c.job = p.Namespace + "/" + p.Name
	c.pods, errs[0] = metav1.LabelSelectorAsSelector(&p.Spec.Selector)
	c.namespaces, errs[1] = metav1.LabelSelectorAsSelector(&p.Spec.NamespaceSelector)
	if err := errors.Join(errs[:]...); err != nil {
		return c, err
	}

	for i, r := range p.Spec.Relabelings {
		rule, err := convertRule(r)
		if err != nil {
			return c, fmt.Errorf("relabelings, rule %d: %w", i+1, err)
		}
		c.rules = append(c.rules, rule)
	}
	return c, nil
}

// convertRule converts a rule of a PodLogs object to a Prometheus relabelling rule.
func convertRule(r monitoringv1.RelabelConfig) (*relabel.Config, error) {
	out := relabel.DefaultRelabelConfig
	out.NameValidationScheme = model.UTF8Validation
	for _, name := range r.SourceLabels {
		out.SourceLabels = append(out.SourceLabels, model.LabelName(name))
	}
	out.TargetLabel = r.TargetLabel
	out.Modulus = uint64(max(r.Modulus, 0))

	if r.Separator != nil {
		out.Separator = *r.Separator
	}
	if r.Replacement != nil {
		out.Replacement = *r.Replacement
	}
	if r.Action != "" {
		out.Action = relabel.Action(strings.ToLower(r.Action))
	}
	if r.Regex != "" {
		regex, err := relabel.NewRegexp(r.Regex)
		if err != nil {
			return nil, err
		}
		out.Regex = regex
	}

	return &out, out.Validate(model.UTF8Validation)
}
