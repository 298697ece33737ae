package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/kube/watch"
)

// Config says which objects are written to which ruler.
type Config struct {
	API        *rest.Config
	Objects    string // selector of labels; "": all
	Namespaces string // selector of Kubernetes' namespaces by their labels; "": all
	Settings   Settings
	Ruler      Ruler
	Every      time.Duration // after which the ruler is looked at again although nothing has changed

	// Added returns the labels that are added to all data on their way to the server, and
	// by whom. Nil: none is.
	Added func() map[string]string

	Log *slog.Logger
}

// A Writer writes rules. Only one may do so at a time: Write is for a once.Task.
type Writer struct {
	statusTracker
	cfg   Config
	state *syncState
}

// New returns a Writer that has not asked anybody yet.
func New(cfg Config) *Writer {
	return &Writer{statusTracker: statusTracker{log: cfg.Log}, cfg: cfg, state: newSyncState()}
}

// Write keeps the ruler up to date until ctx is done. mine is asked before each change.
func (w *Writer) Write(ctx context.Context, isOwner func() bool) error {
	s, err := openSession(ctx, w.cfg.API, w.cfg.Log, watch.Key{Resource: "prometheusrules", Label: w.cfg.Objects}, w.cfg.Namespaces)
	if err != nil {
		return err
	}
	defer s.close()
	recorder := newEventRecorder(s.set.Client(), w.cfg.Log, "PrometheusRule")
	s.reconcileLoop(ctx, w.cfg.Every, func() error {
		err := w.reconcile(ctx, isOwner, s)
		recorder.recordErrors(ctx, w.Status().Objects)
		return err
	})
	return nil
}

// reconcile compares once, and changes what differs. The error is a reason to look again soon.
func (w *Writer) reconcile(ctx context.Context, isOwner func() bool, s *watchSession) error {
	if w.cfg.Added != nil {
		w.setWarning(w.cfg.Settings.scopeWarning(w.cfg.Added()))
	}
	objects, err := s.listObjects()
	if err != nil {
		return w.recordError(err)
	}
	list, want := w.convertObjects(objects)
	have, err := w.cfg.Ruler.listGroups(ctx)
	if err != nil {
		return w.recordError(err)
	}
	changes, others := w.state.planChanges(w.cfg.Settings, want, have, time.Now())
	rejections, err := w.applyChanges(ctx, isOwner, changes)
	for p, r := range w.state.rejected {
		if rejections[p.Namespace] == nil && time.Now().Before(r.retryAt) {
			rejections[p.Namespace] = r.err
		}
	}
	for i, o := range list {
		if e := rejections[o.Ruler]; e != nil && o.Err == "" {
			list[i].Err = e.Error()
		}
	}
	if len(others) > len(w.Status().Others) {
		w.cfg.Log.Warn("somebody else writes rules with the same prefix; they stay", "namespaces", others)
	}
	w.recordResult(list, others, err)
	return err
}

// convertObjects returns what the objects say. Of two whose names at the ruler are the same, the
// older one has it.
func (w *Writer) convertObjects(objects []*watch.Custom) (list []Object, want desiredState) {
	slices.SortFunc(objects, func(a, b *watch.Custom) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.UID, b.UID))
	})
	want.keep = map[string]bool{}
	owners := map[string]string{}
	for _, c := range objects {
		r := &monitoringv1.PrometheusRule{ObjectMeta: c.ObjectMeta}
		name, err := w.cfg.Settings.Namespace(r)
		if c.Err != nil {
			err = c.Err
		}
		id := c.Namespace + "/" + c.Name
		if other := owners[name]; err == nil && other != "" {
			err = fmt.Errorf("the ruler would have it as %s, like %s: have the template give them different names", name, other)
			name = ""
		}
		var groups []Group
		if err == nil {
			owners[name] = id
			groups, err = w.cfg.Settings.Groups(c.Object.(*monitoringv1.PrometheusRule))
		}
		o := Object{Namespace: c.Namespace, Name: c.Name, UID: string(c.UID), Groups: len(groups), Ruler: name}
		if err != nil {
			o.Err = err.Error()
			want.keep[shortHash(o.UID)] = true
		}
		list, want.groups = append(list, o), append(want.groups, groups...)
	}
	return list, want
}

// maxConsecutiveFailures is after how many changes in a row that fail the others wait.
const maxConsecutiveFailures = 3

// applyChanges makes changes. wrong has the groups that the ruler refuses, by their namespace;
// err is what may go better next time.
func (w *Writer) applyChanges(ctx context.Context, isOwner func() bool, list []groupChange) (rejections map[string]error, err error) {
	rejections = map[string]error{}
	failures, failed := 0, map[string]bool{}
	var rejected Refused
	for _, c := range list {
		if c.newNamespace != "" && (failed[c.newNamespace] || w.state.hasRejectedGroup(c.newNamespace)) {
			continue // until it has all under its new name, the object keeps the old one
		}
		if !isOwner() {
			return rejections, errors.New("another node writes the rules now")
		}
		switch e := w.cfg.Ruler.applyChange(ctx, c); {
		case e == nil:
			failures = 0
			w.state.recordChange(c, nil, time.Now())
			w.cfg.Log.Info("changed rules", "namespace", c.Namespace, "group", c.Name, "deleted", c.text == "")
		case errors.As(e, &rejected):
			if w.cfg.Objects == "" && rejected.isParseError() {
				e = fmt.Errorf("%w; if the rule is for another server, choose objects by label with rule_selector", e)
			}
			w.state.recordChange(c, e, time.Now())
			rejections[c.Namespace] = fmt.Errorf("group %q: %w", c.Name, e)
		default:
			err = fmt.Errorf("write group %q of %s: %w", c.Name, c.Namespace, e)
			failed[c.Namespace] = true
			if failures++; failures == maxConsecutiveFailures {
				return rejections, err
			}
		}
	}
	return rejections, err
}
