package rulesync

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"go.yaml.in/yaml/v2"
)

// sourceTenants is the annotation that lists the tenants that an object's rules query.
const sourceTenants = "monitoring.grafana.com/source_tenants"

// Settings control the conversion of objects to rule groups.
type Settings struct {
	Language          Language
	Prefix, Separator string            // for the names of ruler namespaces
	Template          Template          // if set, replaces the default namespace names
	Labels            map[string]string // added to each rule, overriding its labels
	Matchers          []Matcher         // set in each selector, overriding its matchers
}

// A Place identifies a rule group in a ruler.
type Place struct{ Namespace, Name string }

// A Group is a rule group, encoded for the ruler.
type Group struct {
	Place
	Text string // YAML
}

// A groupSpec is the decoded form of Group.Text. Fields that a ruler adds are ignored.
type groupSpec struct {
	Name          string            `yaml:"name"`
	Interval      string            `yaml:"interval,omitempty"`
	QueryOffset   string            `yaml:"query_offset,omitempty"`
	Limit         int               `yaml:"limit,omitempty"`
	Labels        map[string]string `yaml:"labels,omitempty"`
	SourceTenants []string          `yaml:"source_tenants,omitempty"`
	Rules         []ruleSpec        `yaml:"rules"`
}

type ruleSpec struct {
	Record        string            `yaml:"record,omitempty"`
	Alert         string            `yaml:"alert,omitempty"`
	Expr          string            `yaml:"expr"`
	For           string            `yaml:"for,omitempty"`
	KeepFiringFor string            `yaml:"keep_firing_for,omitempty"`
	Labels        map[string]string `yaml:"labels,omitempty"`
	Annotations   map[string]string `yaml:"annotations,omitempty"`
}

func (g groupSpec) toYAML() string {
	text, err := yaml.Marshal(g)
	if err != nil {
		panic(fmt.Sprintf("BUG: write strings as YAML: %v", err))
	}
	return string(text)
}

// scopeWarning returns a warning if the rules probably query the data of other clusters too, or "".
// added maps each label that distinguishes clusters to the component that adds it.
func (s Settings) scopeWarning(added map[string]string) string {
	if len(s.Matchers) > 0 || len(added) == 0 {
		return ""
	}

	name := slices.Min(slices.Collect(maps.Keys(added)))
	return fmt.Sprintf("the rules read the data of all clusters that write to this tenant: "+
		"%s adds the label %s to its data, but no rule selects on it; add it with extra_query_matchers",
		added[name], name)
}

// Groups converts an object to rule groups. It omits the partial response strategy, which only
// Thanos supports.
func (s Settings) Groups(r *monitoringv1.PrometheusRule) ([]Group, error) {
	namespace, err := s.Namespace(r)
	if err != nil {
		return nil, err
	}

	var tenants []string
	for name := range strings.SplitSeq(r.Annotations[sourceTenants], ",") {
		name = strings.TrimSpace(name)
		if name != "" {
			tenants = append(tenants, name)
		}
	}

	var list []Group
	seen := map[string]bool{}
	for _, g := range r.Spec.Groups {
		if seen[g.Name] {
			return nil, fmt.Errorf("two groups are called %q", g.Name)
		}
		seen[g.Name] = true

		out := groupSpec{Name: g.Name, Labels: g.Labels, SourceTenants: tenants}
		if g.Interval != nil {
			out.Interval = string(*g.Interval)
		}
		if g.QueryOffset != nil {
			out.QueryOffset = string(*g.QueryOffset)
		}
		if g.Limit != nil {
			out.Limit = *g.Limit
		}

		for i, from := range g.Rules {
			to, err := s.convertRule(from, r.Labels)
			if err != nil {
				return nil, fmt.Errorf("group %q, rule %d: %w", g.Name, i+1, err)
			}
			out.Rules = append(out.Rules, to)
		}
		list = append(list, Group{Place: Place{namespace, g.Name}, Text: out.toYAML()})
	}
	return list, nil
}

// convertRule converts one rule, adding the configured labels and matchers.
func (s Settings) convertRule(r monitoringv1.Rule, objectLabels map[string]string) (ruleSpec, error) {
	if (r.Record == "") == (r.Alert == "") {
		return ruleSpec{}, errors.New("set one of record and alert")
	}

	expr, err := s.Language.injectMatchers(r.Expr.String(), s.Matchers, objectLabels)
	if err != nil {
		return ruleSpec{}, fmt.Errorf("%s%s: %w", r.Record, r.Alert, err)
	}

	out := ruleSpec{Record: r.Record, Alert: r.Alert, Expr: expr, Labels: r.Labels, Annotations: r.Annotations}
	if len(s.Labels) > 0 {
		out.Labels = maps.Clone(r.Labels)
		if out.Labels == nil {
			out.Labels = map[string]string{}
		}
		maps.Copy(out.Labels, s.Labels)
	}

	if r.For != nil {
		out.For = string(*r.For)
	}
	if r.KeepFiringFor != nil {
		out.KeepFiringFor = string(*r.KeepFiringFor)
	}
	return out, nil
}
