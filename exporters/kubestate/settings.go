package kubestate

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/kube-state-metrics/v2/pkg/builder"
	generator "k8s.io/kube-state-metrics/v2/pkg/metric_generator"
	"k8s.io/kube-state-metrics/v2/pkg/options"
)

// wildcard stands for all resources, or for any part of the name of a label or annotation.
const wildcard = options.LabelWildcard

// Settings select the objects and their series.
type Settings struct {
	Resources  []string // in the plural; empty: the defaults
	Namespaces []string // empty: all

	MetricAllowlist []string // regular expressions for whole names; empty: all
	MetricDenylist  []string // overrides MetricAllowlist

	Labels      map[string][]string // the labels in kube_*_labels, by resource
	Annotations map[string][]string // the annotations in kube_*_annotations, by resource
}

// Validate returns all errors of s, joined.
func (s Settings) Validate() error {
	errs := []error{
		validatePatterns("metric_allowlist", s.MetricAllowlist),
		validatePatterns("metric_denylist", s.MetricDenylist),
		validateAllowlist("labels_allowlist", s.Labels),
		validateAllowlist("annotations_allowlist", s.Annotations),
	}
	for _, name := range s.Resources {
		errs = append(errs, validateResource("resources", name))
	}

	for _, name := range s.Namespaces {
		if len(validation.IsDNS1123Label(name)) > 0 {
			errs = append(errs, fmt.Errorf("namespaces has %q, which is not the name of a namespace: omit the argument for all namespaces", name))
		}
	}
	return errors.Join(errs...)
}

func validateResource(setting, name string) error {
	// The library's error lists the resources in random order.
	if builder.NewBuilder().WithEnabledResources([]string{name}) != nil {
		return fmt.Errorf(`%s has the unknown resource %q: use the plural in lower case, such as "pods"`, setting, name)
	}
	return nil
}

func validatePatterns(setting string, patterns []string) error {
	var errs []error
	for _, pattern := range patterns {
		if _, err := regexp.Compile(pattern); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", setting, err))
		}
	}
	return errors.Join(errs...)
}

func validateAllowlist(setting string, byResource map[string][]string) error {
	var errs []error
	for _, resource := range slices.Sorted(maps.Keys(byResource)) {
		if resource != wildcard {
			errs = append(errs, validateResource(setting, resource))
		}

		for _, name := range byResource[resource] {
			if strings.Count(name, wildcard) > 1 { // the library would ignore the name
				errs = append(errs, fmt.Errorf("%s has %q: use at most one * in a name", setting, name))
			}
		}
	}
	return errors.Join(errs...)
}

// listResources returns the names of the selected resources.
func (s Settings) listResources() []string {
	if len(s.Resources) > 0 {
		return s.Resources
	}

	// The permission to list these two reveals their contents.
	defaults := maps.Clone(options.DefaultResources)
	delete(defaults, "secrets")
	delete(defaults, "configmaps")
	return slices.Sorted(maps.Keys(defaults))
}

// newFamilyFilter returns a function that reports whether a metric is omitted. s must be valid.
// It replaces the library's filter, which changes global state.
func (s Settings) newFamilyFilter() func(generator.FamilyGenerator) bool {
	isAllowed := newNameMatcher(s.MetricAllowlist)
	isDenied := newNameMatcher(s.MetricDenylist)

	return func(f generator.FamilyGenerator) bool {
		switch {
		case isDenied(f.Name):
			return true
		case f.OptIn:
			return !slices.Contains(s.MetricAllowlist, f.Name)
		}
		return len(s.MetricAllowlist) > 0 && !isAllowed(f.Name)
	}
}

// newNameMatcher returns a function that reports whether a pattern matches a whole name.
func newNameMatcher(patterns []string) func(name string) bool {
	var compiled []*regexp.Regexp
	for _, pattern := range patterns {
		re := regexp.MustCompile(pattern)
		re.Longest()
		compiled = append(compiled, re)
	}

	return func(name string) bool {
		return slices.ContainsFunc(compiled, func(re *regexp.Regexp) bool { return re.FindString(name) == name })
	}
}

// narrowAllowlist returns the allowlist of one resource. The library would ignore the resource's
// own entry beside one for all resources, and a wildcard that is not the first name.
func narrowAllowlist(byResource map[string][]string, resource string) map[string][]string {
	names := slices.Concat(byResource[wildcard], byResource[resource])
	if slices.Contains(names, wildcard) {
		names = slices.Insert(names, 0, wildcard)
	}
	return map[string][]string{resource: names}
}
