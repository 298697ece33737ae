package kubernetes

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/rulesync"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// MimirAlerts returns the component type mimir.alerts.kubernetes.
func MimirAlerts() component.Kind {
	return component.Of[mimirAlerts, component.None]("mimir.alerts.kubernetes", newObjectWriter[mimirAlerts]).
		As(accounting.RoleAuxiliary).At(component.Experimental)
}

// mimirAlerts are the arguments of mimir.alerts.kubernetes.
type mimirAlerts struct {
	Address    string            `alloy:"address,attr" check:"url"`
	Global     alloytypes.Secret `alloy:"global_config,attr"`
	Templates  map[string]string `alloy:"template_files,attr,optional"`
	Interval   time.Duration     `alloy:"sync_interval,attr,optional"`
	Objects    Selector          `alloy:"alertmanagerconfig_selector,block,optional"`
	Namespaces Selector          `alloy:"alertmanagerconfig_namespace_selector,block,optional"`
	Matcher    alertsMatcher     `alloy:"alertmanagerconfig_matcher,block,optional"`
	HTTP       args.HTTPClient   `alloy:",squash"`
}

// alertsMatcher selects the alerts that the routes of an object receive.
type alertsMatcher struct {
	Strategy  string `alloy:"strategy,attr"`
	Namespace string `alloy:"alertmanager_namespace,attr,optional"`
}

const exceptOwnNamespace = "OnNamespaceExceptForAlertmanagerNamespace"

// SetToDefault sets the documented defaults.
func (a *mimirAlerts) SetToDefault() {
	*a = mimirAlerts{Interval: 5 * time.Minute, Matcher: alertsMatcher{Strategy: "OnNamespace"}}
	a.HTTP.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *mimirAlerts) Validate() error {
	errs := []error{a.HTTP.Validate()}
	if a.Interval <= 0 {
		errs = append(errs, errors.New(`sync_interval must be greater than 0, for instance "5m"`))
	}
	if err := a.buildBase().Validate(); err != nil {
		errs = append(errs, fmt.Errorf("global_config is not a valid Alertmanager configuration: %w", err))
	}

	switch s := a.Matcher; {
	case s.Strategy != "OnNamespace" && s.Strategy != "None" && s.Strategy != exceptOwnNamespace:
		errs = append(errs, fmt.Errorf("alertmanagerconfig_matcher > strategy %q is unknown: use OnNamespace, %s or None",
			s.Strategy, exceptOwnNamespace))
	case (s.Strategy == exceptOwnNamespace) != (s.Namespace != ""):
		errs = append(errs, fmt.Errorf(
			"alertmanagerconfig_matcher: alertmanager_namespace and the strategy %s must be used together",
			exceptOwnNamespace))
	}

	selectors := map[string]Selector{
		"alertmanagerconfig_selector":           a.Objects,
		"alertmanagerconfig_namespace_selector": a.Namespaces,
	}
	for name, s := range selectors {
		if _, err := s.Labels(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

func (a mimirAlerts) buildBase() rulesync.Base {
	return rulesync.Base{
		Config:    string(a.Global),
		Templates: a.Templates,
		Strategy:  a.Matcher.Strategy,
		Home:      a.Matcher.Namespace,
	}
}

func (mimirAlerts) itemName() string { return "alert routes" }

func (a mimirAlerts) newWriter(env component.Env) (writer, error) {
	api, err := kube.Config{File: findKubeconfig()}.REST()
	if err != nil {
		return nil, err
	}

	client, err := httpauth.NewPollingClient(a.HTTP.Prometheus(), env.ID)
	if err != nil {
		return nil, fmt.Errorf("set up HTTP client: %w", err)
	}

	objects, err := a.Objects.Labels()
	if err != nil {
		return nil, err
	}
	namespaces, err := a.Namespaces.Labels()
	if err != nil {
		return nil, err
	}

	return rulesync.NewAlerts(rulesync.AlertsConfig{
		API:        api,
		Objects:    objects.String(),
		Namespaces: namespaces.String(),
		Base:       a.buildBase(),
		Every:      a.Interval,
		Log:        env.Log,
		Server:     rulesync.Alertmanager{URL: strings.TrimRight(a.Address, "/") + "/api/v1/alerts", Client: client},
	}), nil
}
