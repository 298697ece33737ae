package rules

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"strings"

	"github.com/blang/semver/v4"
	"github.com/prometheus-operator/prometheus-operator/pkg/alertmanager"
	"github.com/prometheus-operator/prometheus-operator/pkg/alertmanager/validation/v1alpha1"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus-operator/prometheus-operator/pkg/operator"
	"go.yaml.in/yaml/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/kube/operator/translate"
)

// A Base is what objects add to.
type Base struct {
	Config    string            // of the Alertmanager, as YAML
	Templates map[string]string // their texts by the names of files
	Strategy  string            // which alerts the routes of an object get: OnNamespace, OnNamespaceExceptForAlertmanagerNamespace or None
	Home      string            // the namespace that the second excepts
}

// Validate reads the configuration as an Alertmanager does.
func (b Base) Validate() error {
	return b.newBuilder(nil).InitializeFromRawConfiguration([]byte(b.Config))
}

// newBuilder returns the operator's generator. It knows the newest fields: what the server does
// not know it refuses itself.
func (b Base) newBuilder(lookup translate.Lookup) *alertmanager.ConfigBuilder {
	return alertmanager.NewConfigBuilder(slog.New(slog.DiscardHandler),
		semver.MustParse(strings.TrimPrefix(operator.DefaultAlertmanagerVersion, "v")), translate.Assets(lookup),
		&monitoringv1.Alertmanager{
			ObjectMeta: metav1.ObjectMeta{Namespace: b.Home},
			Spec: monitoringv1.AlertmanagerSpec{AlertmanagerConfigMatcherStrategy: monitoringv1.AlertmanagerConfigMatcherStrategy{
				Type: monitoringv1.AlertmanagerConfigMatcherStrategyType(b.Strategy),
			}},
		})
}

// renderObject returns what an object says now, or why it is wrong by itself.
func (b Base) renderObject(ctx context.Context, o *monitoringv1alpha1.AlertmanagerConfig, lookup translate.Lookup) (*objectVersion, error) {
	if err := v1alpha1.ValidateAlertmanagerConfig(o); err != nil {
		return nil, err
	}
	v := &objectVersion{id: o.Namespace + "/" + o.Name, object: o}
	doc, err := b.buildDocument(ctx, map[string]*objectVersion{v.id: v}, lookup)
	v.text = doc.Config
	return v, err
}

// buildDocument returns the base with objects. It changes none of them.
func (b Base) buildDocument(ctx context.Context, list map[string]*objectVersion, lookup translate.Lookup) (Document, error) {
	builder := b.newBuilder(lookup)
	if err := builder.InitializeFromRawConfiguration([]byte(b.Config)); err != nil {
		return Document{}, fmt.Errorf("read global_config: %w", err)
	}
	objects := map[string]*monitoringv1alpha1.AlertmanagerConfig{}
	for id, v := range list {
		objects[id] = v.object.DeepCopy()
	}
	if err := builder.AddAlertmanagerConfigs(ctx, objects); err != nil {
		return Document{}, err
	}
	text, err := builder.MarshalJSON() // which is YAML
	return Document{Templates: b.Templates, Config: string(text)}, err
}

// A Document is the configuration of a tenant.
type Document struct {
	Templates map[string]string `yaml:"template_files"`
	Config    string            `yaml:"alertmanager_config"`
}

// equal reports whether two documents say the same, in whatever form.
func (d Document) equal(other Document) bool {
	if len(d.Templates) != len(other.Templates) || len(d.Templates) > 0 && !reflect.DeepEqual(d.Templates, other.Templates) {
		return false
	}
	var x, y any
	return yaml.Unmarshal([]byte(d.Config), &x) == nil && yaml.Unmarshal([]byte(other.Config), &y) == nil && reflect.DeepEqual(x, y)
}

// summary says whose a document is, without its secrets.
func (d Document) summary() string {
	var c struct {
		Route struct {
			Receiver string `yaml:"receiver"`
			Routes   []any  `yaml:"routes"`
		} `yaml:"route"`
	}
	if yaml.Unmarshal([]byte(d.Config), &c) != nil || c.Route.Receiver == "" {
		return "a configuration without a route"
	}
	return fmt.Sprintf("a configuration with the receiver %q and %d routes", c.Route.Receiver, len(c.Route.Routes))
}

// An Alertmanager is the API of Mimir's, with the configuration of one tenant. It is the one of
// Cortex.
type Alertmanager Ruler

// readConfig returns the configuration; an empty one if there is none.
func (a Alertmanager) readConfig(ctx context.Context) (Document, error) {
	var d Document
	body, err := Ruler(a).sendRequest(ctx, http.MethodGet, "", "")
	var rejected Refused
	if errors.As(err, &rejected) && rejected.Status == http.StatusNotFound {
		return d, nil
	}
	if err == nil {
		err = yaml.Unmarshal(body, &d)
	}
	return d, err
}

// writeConfig replaces the configuration.
func (a Alertmanager) writeConfig(ctx context.Context, d Document) error {
	text, err := yaml.Marshal(d)
	if err != nil {
		return err
	}
	_, err = Ruler(a).sendRequest(ctx, http.MethodPost, "", string(text))
	return err
}
