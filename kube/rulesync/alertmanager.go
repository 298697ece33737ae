package rulesync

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

	"github.com/divvy-collector/divvy/kube/operator/translate"
)

// A Base is the Alertmanager configuration into which the objects are merged.
type Base struct {
	Config    string            // Alertmanager configuration, as YAML
	Templates map[string]string // template contents by file name
	Strategy  string            // selects the alerts that an object's routes match: OnNamespace, OnNamespaceExceptForAlertmanagerNamespace or None
	Home      string            // the namespace that OnNamespaceExceptForAlertmanagerNamespace exempts
}

// Validate parses the configuration as an Alertmanager does.
func (b Base) Validate() error {
	return b.newBuilder(nil).InitializeFromRawConfiguration([]byte(b.Config))
}

// newBuilder returns the Prometheus Operator's configuration generator. It allows the newest fields
// and leaves it to the server to reject unsupported ones.
func (b Base) newBuilder(lookup translate.Lookup) *alertmanager.ConfigBuilder {
	version := semver.MustParse(strings.TrimPrefix(operator.DefaultAlertmanagerVersion, "v"))
	strategy := monitoringv1.AlertmanagerConfigMatcherStrategy{
		Type: monitoringv1.AlertmanagerConfigMatcherStrategyType(b.Strategy),
	}
	server := &monitoringv1.Alertmanager{
		Namespace: b.Home,
		Spec:      monitoringv1.AlertmanagerSpec{AlertmanagerConfigMatcherStrategy: strategy},
	}
	return alertmanager.NewConfigBuilder(slog.New(slog.DiscardHandler), version, translate.Assets(lookup), server)
}

// renderObject validates an object in isolation and returns its current version.
func (b Base) renderObject(
	ctx context.Context, o *monitoringv1alpha1.AlertmanagerConfig, lookup translate.Lookup,
) (*objectVersion, error) {
	if err := v1alpha1.ValidateAlertmanagerConfig(o); err != nil {
		return nil, err
	}

	v := &objectVersion{id: o.Namespace + "/" + o.Name, object: o}
	doc, err := b.buildDocument(ctx, map[string]*objectVersion{v.id: v}, lookup)
	if err != nil {
		return nil, err
	}
	v.text = doc.Config
	return v, nil
}

// buildDocument merges objects into the base configuration. It does not modify the objects.
func (b Base) buildDocument(
	ctx context.Context, list map[string]*objectVersion, lookup translate.Lookup,
) (Document, error) {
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

	text, err := builder.MarshalJSON() // returns YAML, despite its name
	return Document{Templates: b.Templates, Config: string(text)}, err
}

// A Document is the configuration of a tenant.
type Document struct {
	Templates map[string]string `yaml:"template_files"`
	Config    string            `yaml:"alertmanager_config"`
}

// equal reports whether two documents are equal apart from formatting.
func (d Document) equal(other Document) bool {
	hasTemplates := len(d.Templates)+len(other.Templates) > 0
	if hasTemplates && !reflect.DeepEqual(d.Templates, other.Templates) {
		return false
	}

	var x, y any
	if yaml.Unmarshal([]byte(d.Config), &x) != nil || yaml.Unmarshal([]byte(other.Config), &y) != nil {
		return false
	}
	return reflect.DeepEqual(x, y)
}

// summary describes a document well enough to identify its writer, without revealing secrets.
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

// An Alertmanager is a client for one tenant's configuration in Mimir's Alertmanager. The API is
// the same as in Cortex.
type Alertmanager Ruler

// readConfig returns the tenant's configuration, or an empty one if there is none.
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
