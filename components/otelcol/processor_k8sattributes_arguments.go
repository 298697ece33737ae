package otelcol

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/otel/k8sattributes"
)

// podArguments are the arguments of otelcol.processor.k8sattributes.
type podArguments struct {
	Auth        string        `alloy:"auth_type,attr,optional"`
	Passthrough bool          `alloy:"passthrough,attr,optional"`
	Wait        bool          `alloy:"wait_for_metadata,attr,optional"`
	WaitTimeout time.Duration `alloy:"wait_for_metadata_timeout,attr,optional"`
	SyncPeriod  time.Duration `alloy:"watch_sync_period,attr,optional"` // no effect: a watch delivers changes
	Grace       time.Duration `alloy:"pod_delete_grace_period,attr,optional"`

	Isolation args.Isolation `alloy:",squash"`

	Extract extractBlock       `alloy:"extract,block,optional"`
	Filter  podFilter          `alloy:"filter,block,optional"`
	Rules   []associationBlock `alloy:"pod_association,block,optional"`
	Exclude *excludeBlock      `alloy:"exclude,block,optional"`
	Output  output             `alloy:"output,block"`
	Debug   *debugMetrics      `alloy:"debug_metrics,block,optional"` // no effect: the component has no debug metrics
}

// extractBlock selects the metadata to add.
type extractBlock struct {
	Metadata    []string      `alloy:"metadata,attr,optional"`
	OTel        bool          `alloy:"otel_annotations,attr,optional"`
	FromReplica bool          `alloy:"deployment_name_from_replicaset,attr,optional"`
	Labels      []extractRule `alloy:"label,block,optional"`
	Annotations []extractRule `alloy:"annotation,block,optional"`
}

// An extractRule copies a label or an annotation to an attribute.
type extractRule struct {
	Name    string `alloy:"tag_name,attr,optional"`
	Key     string `alloy:"key,attr,optional"`
	Pattern string `alloy:"key_regex,attr,optional"`
	From    string `alloy:"from,attr,optional"`
}

// podFilter selects the pods to watch.
type podFilter struct {
	Node      string        `alloy:"node,attr,optional"`
	Namespace string        `alloy:"namespace,attr,optional"`
	Fields    []filterBlock `alloy:"field,block,optional"`
	Labels    []filterBlock `alloy:"label,block,optional"`
}

// filterBlock compares a label or a field.
type filterBlock struct {
	Key   string `alloy:"key,attr"`
	Value string `alloy:"value,attr"`
	Op    string `alloy:"op,attr,optional"`
}

// associationBlock finds a pod by all of its sources.
type associationBlock struct {
	Sources []sourceBlock `alloy:"source,block"`
}

type sourceBlock struct {
	From string `alloy:"from,attr"`
	Name string `alloy:"name,attr,optional"`
}

type excludeBlock struct {
	Pods []excludedPod `alloy:"pod,block,optional"`
}

type excludedPod struct {
	Name string `alloy:"name,attr"`
}

// SetToDefault sets the documented defaults.
func (a *podArguments) SetToDefault() {
	*a = podArguments{
		Auth:        "serviceAccount",
		WaitTimeout: 10 * time.Second,
		SyncPeriod:  5 * time.Minute,
		Grace:       2 * time.Minute,
		Extract:     extractBlock{FromReplica: true},
		Exclude:     &excludeBlock{Pods: []excludedPod{{"jaeger-agent"}, {"jaeger-collector"}}},
	}
}

// SetToDefault sets the documented defaults.
func (e *extractBlock) SetToDefault() { *e = extractBlock{FromReplica: true} }

// SetToDefault clears the list: an explicit exclude block replaces the default exclusions.
func (e *excludeBlock) SetToDefault() { *e = excludeBlock{} }

// SetToDefault sets the documented defaults.
func (r *extractRule) SetToDefault() { *r = extractRule{From: "pod"} }

// SetToDefault sets the documented defaults.
func (f *filterBlock) SetToDefault() { *f = filterBlock{Op: "equals"} }

// authTypes are the valid values of auth_type.
var authTypes = []string{"serviceAccount", "kubeConfig", "none"}

// Validate reports all invalid arguments.
func (a *podArguments) Validate() error {
	var errs []error
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	if !slices.Contains(authTypes, a.Auth) {
		fail("auth_type %q is not known; use %s", a.Auth, strings.Join(authTypes, ", "))
	}

	if a.Passthrough && a.Isolation.Enabled {
		fail("enforce_namespace needs the list of pods; remove passthrough")
	}

	for _, name := range a.Extract.Metadata {
		if !slices.Contains(k8sattributes.Names(), name) {
			fail("metadata %q is not known; use some of %s", name, strings.Join(k8sattributes.Names(), ", "))
		}
	}
	for _, n := range slices.Concat(a.Extract.Labels, a.Extract.Annotations) {
		errs = append(errs, n.validate())
	}

	for _, f := range a.Filter.Labels {
		if selectorFormats[f.Op] == "" {
			fail("op %q is not known; use equals, not-equals, exists or does-not-exist", f.Op)
		}
	}
	for _, f := range a.Filter.Fields {
		if f.Op != "equals" && f.Op != "not-equals" {
			fail("op %q is not known for a field; use equals or not-equals", f.Op)
		}
	}

	for _, r := range a.Rules {
		for _, s := range r.Sources {
			if s.From != "connection" && s.From != "resource_attribute" {
				fail("from %q is not known; use connection or resource_attribute", s.From)
			} else if (s.Name != "") != (s.From == "resource_attribute") {
				fail("a source needs a name if it is from a resource_attribute, and must not have one otherwise")
			}
		}
	}

	if a.Exclude != nil {
		for _, p := range a.Exclude.Pods {
			if _, err := regexp.Compile(p.Name); err != nil {
				fail("name of an excluded pod: %w", err)
			}
		}
	}
	return errors.Join(errs...)
}

func (r extractRule) validate() error {
	_, err := regexp.Compile(r.Pattern)
	switch {
	case (r.Key == "") == (r.Pattern == ""):
		return errors.New("set either key or key_regex")
	case !slices.Contains([]string{"pod", "namespace", "node"}, r.From):
		return fmt.Errorf("from %q is not known; use pod, namespace or node", r.From)
	case err != nil:
		return fmt.Errorf("key_regex: %w", err)
	}
	return nil
}

func (a podArguments) equalsIgnoringOutput(b podArguments) bool {
	a.Output = output{}
	b.Output = output{}
	return reflect.DeepEqual(a, b)
}

// buildTableConfig returns the configuration of the pod table. The arguments must be valid.
func (a podArguments) buildTableConfig() k8sattributes.Wanted {
	w := k8sattributes.Wanted{
		Metadata:            a.Extract.Metadata,
		OTel:                a.Extract.OTel,
		DeploymentFromOwner: !a.Extract.FromReplica,
		Grace:               a.Grace,
		Isolation:           kube.Isolation(a.Isolation),
	}
	if w.Metadata == nil {
		w.Metadata = k8sattributes.DefaultNames()
	}

	for i, n := range slices.Concat(a.Extract.Labels, a.Extract.Annotations) {
		note := k8sattributes.Note{From: n.From, Annotation: i >= len(a.Extract.Labels), Key: n.Key, Name: n.Name}
		if n.Pattern != "" {
			note.Pattern = regexp.MustCompile("^(?:" + n.Pattern + ")$")
		}
		w.Notes = append(w.Notes, note)
	}

	for _, r := range a.Rules {
		var rule k8sattributes.Rule
		for _, s := range r.Sources {
			rule = append(rule, k8sattributes.Source{Connection: s.From == "connection", Name: s.Name})
		}
		w.Rules = append(w.Rules, rule)
	}

	if a.Exclude != nil {
		for _, p := range a.Exclude.Pods {
			w.Exclude = append(w.Exclude, regexp.MustCompile(p.Name))
		}
	}
	return w
}

// selectorFormats maps each op to the format of a selector term, given a key and a value.
var selectorFormats = map[string]string{
	"equals":         "%s=%s",
	"not-equals":     "%s!=%s",
	"exists":         "%[1]s",
	"does-not-exist": "!%[1]s",
}

// formatSelector returns list in kubectl's selector syntax.
func formatSelector(list []filterBlock) string {
	var all []string
	for _, f := range list {
		all = append(all, fmt.Sprintf(selectorFormats[f.Op], f.Key, f.Value))
	}
	return strings.Join(all, ",")
}

// buildPodQuery returns the API server and the filters for watching pods.
func (a podArguments) buildPodQuery() (k8sattributes.Pods, error) {
	api, err := loadAPIConfig(a.Auth)
	return k8sattributes.Pods{
		API:       api,
		Namespace: a.Filter.Namespace,
		Node:      a.Filter.Node,
		Labels:    formatSelector(a.Filter.Labels),
		Selector:  formatSelector(a.Filter.Fields),
	}, err
}

// loadAPIConfig returns the Kubernetes client configuration for an auth_type.
func loadAPIConfig(auth string) (*rest.Config, error) {
	var from kube.Config
	if auth == "kubeConfig" {
		from.File = clientcmd.NewDefaultClientConfigLoadingRules().GetDefaultFilename()
	}

	api, err := from.REST()
	if err == nil && auth == "none" {
		api = rest.AnonymousClientConfig(api)
	}
	return api, err
}

// loadKubeconfigContext returns the server and the credentials of a context in the user's kubeconfig files.
func loadKubeconfigContext(name string) (*rest.Config, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	overrides := &clientcmd.ConfigOverrides{CurrentContext: name}
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides).ClientConfig()
}
