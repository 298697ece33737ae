package rulesync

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

// Config selects the objects and the ruler to which they are written.
type Config struct {
	API        *rest.Config
	Objects    string // label selector for objects; "" selects all
	Namespaces string // label selector for Kubernetes namespaces; "" selects all
	Settings   Settings
	Ruler      Ruler
	Every      time.Duration // resync interval when no object changes

	// Added maps each label that is added to all data sent to the server to the component that adds
	// it. Nil means that no labels are added.
	Added func() map[string]string

	Log *slog.Logger
}

// A Writer synchronises rules to a ruler. Only one may run at a time, so run Write in singleton.Tasks.
type Writer struct {
	statusTracker
	cfg   Config
	state *syncState
}

// New returns a Writer. It makes no requests until Write is called.
func New(cfg Config) *Writer {
	return &Writer{log: cfg.Log, cfg: cfg, state: newSyncState()}
}

// Write keeps the ruler up to date until ctx is done. It checks isOwner before each change.
func (w *Writer) Write(ctx context.Context, isOwner func() bool) error {
	key := watch.Key{Resource: "prometheusrules", Label: w.cfg.Objects}
	s, err := openSession(ctx, w.cfg.API, w.cfg.Log, key, w.cfg.Namespaces)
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

// reconcile compares the objects with the ruler once and applies the differences. After an error,
// the caller should retry soon.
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
		w.cfg.Log.Warn("another writer uses the same prefix; its rules are not deleted", "namespaces", others)
	}
	w.recordResult(list, others, err)
	return err
}

// convertObjects returns the status of each object and the desired groups. If two objects map to
// the same ruler namespace, the older one gets it.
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
			err = fmt.Errorf("the ruler namespace %s is already used by %s: "+
				"change the template so that their names differ", name, other)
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
		list = append(list, o)
		want.groups = append(want.groups, groups...)
	}
	return list, want
}

// After maxConsecutiveFailures failed requests, the remaining changes wait for the next
// reconciliation.
const maxConsecutiveFailures = 3

// applyChanges sends changes to the ruler. rejections holds permanent errors by namespace; err is a
// retryable error.
func (w *Writer) applyChanges(
	ctx context.Context, isOwner func() bool, list []groupChange,
) (rejections map[string]error, err error) {
	rejections = map[string]error{}
	failures := 0
	failed := map[string]bool{}
	isIncomplete := func(namespace string) bool { return failed[namespace] || w.state.hasRejectedGroup(namespace) }

	var rejected Refused
	for _, c := range list {
		if c.newNamespace != "" && isIncomplete(c.newNamespace) {
			continue // keep the old namespace until the new one is complete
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
			failures++
			if failures == maxConsecutiveFailures {
				return rejections, err
			}
		}
	}
	return rejections, err
}
