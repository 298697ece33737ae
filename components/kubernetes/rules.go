package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/rulesync"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// MimirRules returns the component type mimir.rules.kubernetes.
func MimirRules() component.Kind {
	return component.Of[mimirRules, component.None]("mimir.rules.kubernetes", newObjectWriter[mimirRules]).
		As(accounting.RoleAuxiliary)
}

// LokiRules returns the component type loki.rules.kubernetes.
func LokiRules() component.Kind {
	return component.Of[lokiRules, component.None]("loki.rules.kubernetes", newObjectWriter[lokiRules]).
		As(accounting.RoleAuxiliary)
}

// ruleArguments are shared by mimir.rules.kubernetes and loki.rules.kubernetes.
type ruleArguments struct {
	Address    string            `alloy:"address,attr" check:"url"`
	Tenant     string            `alloy:"tenant_id,attr,optional"`
	Legacy     bool              `alloy:"use_legacy_routes,attr,optional"`
	Interval   time.Duration     `alloy:"sync_interval,attr,optional"`
	Labels     map[string]string `alloy:"external_labels,attr,optional"` // added to each rule
	Rules      Selector          `alloy:"rule_selector,block,optional"`
	Namespaces Selector          `alloy:"rule_namespace_selector,block,optional"`
	HTTP       args.HTTPClient   `alloy:",squash"`
}

// mimirRules are the arguments of mimir.rules.kubernetes.
type mimirRules struct {
	Common    ruleArguments  `alloy:",squash"`
	Prefix    string         `alloy:"mimir_namespace_prefix,attr,optional"`
	Separator string         `alloy:"mimir_namespace_separator,attr,optional"`
	Template  string         `alloy:"mimir_namespace_template,attr,optional"` // a divvy extension
	HTTPPath  string         `alloy:"prometheus_http_prefix,attr,optional"`
	Matchers  *mimirMatchers `alloy:"extra_query_matchers,block,optional"`
}

type mimirMatchers struct {
	Matchers []mimirMatcher `alloy:"matcher,block,optional"`
}

type mimirMatcher struct {
	Name      string `alloy:"name,attr"`
	MatchType string `alloy:"match_type,attr"`
	Value     string `alloy:"value,attr,optional"`
	FromLabel string `alloy:"value_from_label,attr,optional"` // a label of the object
}

// lokiRules are the arguments of loki.rules.kubernetes.
type lokiRules struct {
	Common    ruleArguments `alloy:",squash"`
	Prefix    string        `alloy:"loki_namespace_prefix,attr,optional"`
	Separator string        `alloy:"loki_namespace_separator,attr,optional"`
	Template  string        `alloy:"loki_namespace_template,attr,optional"` // a divvy extension
	Matchers  *lokiMatchers `alloy:"extra_query_matchers,block,optional"`
}

type lokiMatchers struct {
	Matchers []lokiMatcher `alloy:"matcher,block,optional"`
}

type lokiMatcher struct {
	Name      string `alloy:"name,attr"`
	MatchType string `alloy:"match_type,attr"`
	Value     string `alloy:"value,attr"`
}

// SetToDefault sets the documented defaults.
func (r *mimirRules) SetToDefault() {
	*r = mimirRules{
		Prefix:    "alloy",
		Separator: "/",
		HTTPPath:  "/prometheus",
		Common:    ruleArguments{Interval: 5 * time.Minute},
	}
	r.Common.HTTP.SetToDefault()
}

// SetToDefault sets the documented defaults.
func (r *lokiRules) SetToDefault() {
	*r = lokiRules{Prefix: "alloy", Separator: "-", Common: ruleArguments{Interval: 30 * time.Second}}
	r.Common.HTTP.SetToDefault()
}

// Validate reports all invalid arguments.
func (r *mimirRules) Validate() error {
	_, err := r.buildSettings()
	return errors.Join(r.Common.validate(), err, checkNaming("mimir", r.Prefix, r.Separator))
}

// Validate reports all invalid arguments.
func (r *lokiRules) Validate() error {
	_, err := r.buildSettings()
	return errors.Join(r.Common.validate(), err, checkNaming("loki", r.Prefix, r.Separator))
}

// checkNaming requires a prefix and a separator, which identify the ruler namespaces that the
// component owns.
func checkNaming(server, prefix, separator string) error {
	if prefix == "" || separator == "" {
		return fmt.Errorf("%s_namespace_prefix and %[1]s_namespace_separator must not be empty: "+
			"they identify the rules that this component owns", server)
	}
	return nil
}

func (a *ruleArguments) validate() error {
	errs := []error{a.HTTP.Validate()}
	if a.Interval <= 0 {
		errs = append(errs, errors.New(`sync_interval must be greater than 0, for instance "5m"`))
	}
	for name, s := range map[string]Selector{"rule_selector": a.Rules, "rule_namespace_selector": a.Namespaces} {
		if _, err := s.Labels(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// buildSettings returns the settings for converting objects to rules.
func (r mimirRules) buildSettings() (rulesync.Settings, error) {
	s := rulesync.Settings{Language: rulesync.PromQL, Prefix: r.Prefix, Separator: r.Separator, Labels: r.Common.Labels}
	var err error
	if s.Template, err = rulesync.ParseTemplate(r.Template); err != nil {
		return s, fmt.Errorf("mimir_namespace_template: %w", err)
	}

	if r.Matchers == nil {
		return s, nil
	}
	for _, m := range r.Matchers.Matchers {
		if (m.Value == "") == (m.FromLabel == "") {
			return s, fmt.Errorf("extra_query_matchers > matcher %q: set one of value and value_from_label", m.Name)
		}
		kind, err := parseMatchType(m.MatchType)
		if err != nil {
			return s, err
		}
		s.Matchers = append(s.Matchers, rulesync.Matcher{
			Name:      m.Name,
			Type:      kind,
			Value:     m.Value,
			FromLabel: m.FromLabel,
		})
	}
	return s, nil
}

// buildSettings returns the settings for converting objects to rules.
func (r lokiRules) buildSettings() (rulesync.Settings, error) {
	s := rulesync.Settings{Language: rulesync.LogQL, Prefix: r.Prefix, Separator: r.Separator, Labels: r.Common.Labels}
	var err error
	if s.Template, err = rulesync.ParseTemplate(r.Template); err != nil {
		return s, fmt.Errorf("loki_namespace_template: %w", err)
	}

	if r.Matchers == nil {
		return s, nil
	}
	for _, m := range r.Matchers.Matchers {
		kind, err := parseMatchType(m.MatchType)
		if err != nil {
			return s, err
		}
		s.Matchers = append(s.Matchers, rulesync.Matcher{Name: m.Name, Type: kind, Value: m.Value})
	}
	return s, nil
}

func parseMatchType(text string) (labels.MatchType, error) {
	types := []labels.MatchType{labels.MatchEqual, labels.MatchNotEqual, labels.MatchRegexp, labels.MatchNotRegexp}
	for _, t := range types {
		if t.String() == text {
			return t, nil
		}
	}
	return 0, fmt.Errorf("match_type %q is unknown: use =, !=, =~ or !~", text)
}

// commonArguments returns the shared arguments and the API path relative to the address.
func (r mimirRules) commonArguments() (ruleArguments, string) {
	if r.Common.Legacy {
		return r.Common, "/api/v1/rules"
	}
	return r.Common, "/" + strings.Trim(r.HTTPPath, "/") + "/config/v1/rules"
}

func (r lokiRules) commonArguments() (ruleArguments, string) {
	if r.Common.Legacy {
		return r.Common, "/api/v1/rules"
	}
	return r.Common, "/loki/api/v1/rules"
}

// rulerArguments are the arguments of a component that writes rules.
type rulerArguments interface {
	buildSettings() (rulesync.Settings, error)
	commonArguments() (ruleArguments, string)
}

// A writer keeps a server in sync with Kubernetes objects. Only one node of the cluster may write
// at a time.
type writer interface {
	Write(ctx context.Context, isOwner func() bool) error
	Status() rulesync.Status
}

// writerArguments are the arguments of an objectWriter.
type writerArguments interface {
	newWriter(env component.Env) (writer, error)
	itemName() string // "rules" or "alert routes"
}

func (r mimirRules) newWriter(env component.Env) (writer, error) {
	return newRulesWriter(env, r, live.Metrics)
}

func (r lokiRules) newWriter(env component.Env) (writer, error) {
	return newRulesWriter(env, r, live.Logs)
}

func (mimirRules) itemName() string { return "rules" }
func (lokiRules) itemName() string  { return "rules" }

// newRulesWriter returns a writer of rules for the signal, which is metrics or logs.
func newRulesWriter(env component.Env, a rulerArguments, signal string) (writer, error) {
	cfg, err := buildRulesConfig(env, a)
	if err != nil {
		return nil, err
	}

	if env.Stamps != nil {
		cfg.Added = func() map[string]string { return env.Stamps(signal) }
	}
	return rulesync.New(cfg), nil
}

// An objectWriter runs a writer while this node owns the task.
type objectWriter[A writerArguments] struct {
	env   component.Env
	tasks *singleton.Tasks

	mu          sync.Mutex
	writer      writer
	cancelWrite context.CancelFunc // stops the running writer
}

// newObjectWriter builds the component. It sends no requests until Run.
func newObjectWriter[A writerArguments](env component.Env, a A) (component.Instance[A], error) {
	w := &objectWriter[A]{env: env, tasks: singleton.New(env.Once(true))}
	if err := w.Update(a); err != nil {
		return nil, err
	}

	w.tasks.Set(map[owner.Key]singleton.Do{owner.StringKey(env.ID): w.runWriter})
	return w, nil
}

// Update replaces the writer.
func (w *objectWriter[A]) Update(a A) error {
	next, err := a.newWriter(w.env)
	if err != nil {
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.writer = next
	if w.cancelWrite != nil {
		w.cancelWrite()
	}
	return nil
}

// runWriter runs the current writer while this node owns the task, and switches to the new one
// after an Update.
func (w *objectWriter[A]) runWriter(ctx context.Context, turn *singleton.Turn) []byte {
	for ctx.Err() == nil {
		w.mu.Lock()
		writeCtx, cancel := context.WithCancel(ctx)
		writer := w.writer
		w.cancelWrite = cancel
		w.mu.Unlock()

		if err := writer.Write(writeCtx, turn.Mine); err != nil {
			w.env.Log.Error("cannot sync objects to the server", "err", err)
			adapter.ReportUntilDone(writeCtx, w.env.Flow, "the Kubernetes API", err)
		}
		cancel()
	}
	return nil
}

func buildRulesConfig(env component.Env, a rulerArguments) (rulesync.Config, error) {
	common, path := a.commonArguments()
	settings, err := a.buildSettings()
	if err != nil {
		return rulesync.Config{}, err
	}

	api, err := kube.Config{File: findKubeconfig()}.REST()
	if err != nil {
		return rulesync.Config{}, err
	}

	client, err := httpauth.NewPollingClient(common.HTTP.Prometheus(), env.ID)
	if err != nil {
		return rulesync.Config{}, fmt.Errorf("set up HTTP client: %w", err)
	}

	objects, err := common.Rules.Labels()
	if err != nil {
		return rulesync.Config{}, err
	}
	namespaces, err := common.Namespaces.Labels()
	if err != nil {
		return rulesync.Config{}, err
	}

	return rulesync.Config{
		API:        api,
		Objects:    objects.String(),
		Namespaces: namespaces.String(),
		Settings:   settings,
		Every:      common.Interval,
		Log:        env.Log,
		Ruler: rulesync.Ruler{
			URL:    strings.TrimRight(common.Address, "/") + path,
			Tenant: common.Tenant,
			Client: client,
		},
	}, nil
}

// findKubeconfig returns $KUBECONFIG or, outside a pod, the user's default kubeconfig file. It
// returns "" if there is none.
func findKubeconfig() string {
	if file := os.Getenv("KUBECONFIG"); file != "" || os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		return file
	}

	home, _ := os.UserHomeDir()
	file := filepath.Join(home, ".kube", "config")
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// Run writes whenever this node owns the task, until ctx is done.
func (w *objectWriter[A]) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { accounting.PollFaults(ctx, condition.InputInvalid, w.listInvalidObjects, nil) })

	w.tasks.Run(ctx)
	return nil
}

// ReceiveMessage receives a message from the task's previous owner.
func (w *objectWriter[A]) ReceiveMessage(from string, message []byte) {
	w.tasks.ReceiveMessage(from, message)
}

// itemName returns the name of the written items, for messages.
func (w *objectWriter[A]) itemName() string {
	var a A
	return a.itemName()
}

func (w *objectWriter[A]) status() (status rulesync.Status, isOwner bool, ownerName string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	ownerName = w.tasks.Owner(owner.StringKey(w.env.ID))
	return w.writer.Status(), ownerName == w.env.Self, ownerName
}

// Health reports errors that prevent syncing. Invalid objects are counted, but do not make the
// component unhealthy.
func (w *objectWriter[A]) Health() component.Health {
	s, isOwner, ownerName := w.status()
	switch {
	case !isOwner:
		text := w.itemName() + " are written by " + cmp.Or(ownerName, "another node")
		return component.Health{State: component.Healthy, Message: text, Since: s.Since}
	case s.Err != "":
		return component.Health{State: component.Unhealthy, Message: s.Err, Since: s.Since}
	}

	invalid := 0
	for _, o := range s.Objects {
		if o.Err != "" {
			invalid++
		}
	}

	text := fmt.Sprintf("the server has the %s of %d objects", w.itemName(), len(s.Objects)-invalid)
	if invalid > 0 {
		text += fmt.Sprintf("; %d are rejected", invalid)
	}
	if s.Warning != "" {
		text += "; " + s.Warning
	}
	if len(s.Others) > 0 {
		text += "; another client also writes to this server"
	}
	return component.Health{State: component.Healthy, Message: text, Since: s.Since}
}

// rulesDebug is the debug information on the component's page.
type rulesDebug struct {
	WrittenBy string        `alloy:"written_by,attr"`
	Warning   string        `alloy:"warning,attr,optional"`
	Others    []string      `alloy:"namespaces_of_others,attr,optional"` // with this component's prefix
	Replaced  []string      `alloy:"written_by_others,attr,optional"`
	Objects   []rulesObject `alloy:"object,block,optional"`
}

type rulesObject struct {
	Namespace string `alloy:"namespace,attr"`
	Name      string `alloy:"name,attr"`
	Ruler     string `alloy:"ruler_namespace,attr,optional"`
	Groups    int    `alloy:"groups,attr,optional"`
	Error     string `alloy:"error,attr,optional"`
}

// DebugInfo shows each object, with the reason if the ruler rejected it.
func (w *objectWriter[A]) DebugInfo() any {
	s, _, ownerName := w.status()
	out := rulesDebug{WrittenBy: ownerName, Warning: s.Warning}
	if w.itemName() == "rules" {
		out.Others = s.Others
	} else {
		out.Replaced = s.Others
	}

	for _, o := range s.Objects {
		out.Objects = append(out.Objects, rulesObject{
			Namespace: o.Namespace,
			Name:      o.Name,
			Ruler:     o.Ruler,
			Groups:    o.Groups,
			Error:     o.Err,
		})
	}
	return out
}
