package rulesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"time"

	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/kube/operator/secretcache"
	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/kube/watch"
)

// alertmanagerConfig is the kind of objects that Alerts reads.
const alertmanagerConfig = "AlertmanagerConfig"

// AlertsConfig selects the objects and the Alertmanager to which they are written.
type AlertsConfig struct {
	API        *rest.Config
	Objects    string // label selector for objects; "" selects all
	Namespaces string // label selector for Kubernetes namespaces; "" selects all
	Base       Base
	Server     Alertmanager
	Every      time.Duration // resync interval when no object changes
	Log        *slog.Logger
}

// Alerts synchronises one tenant's Alertmanager configuration with a Base and AlertmanagerConfig
// objects. Only one may run at a time, so run Write in singleton.Tasks.
//
// An Alertmanager accepts or rejects the configuration as a whole, and its error does not always
// identify the invalid part. After a rejection, the changes are therefore bisected to find the
// rejected objects. These keep their last accepted version.
type Alerts struct {
	statusTracker
	cfg          AlertsConfig
	accepted     map[string]*objectVersion // the versions on the server, by object ID
	rejected     map[string]rejectedVersion
	baseAccepted bool // the server has accepted Base before

	sent     Document  // the last accepted document
	listed   Document  // sent, as the server returns it
	restored time.Time // when another writer's configuration was last replaced
}

// An objectVersion is a snapshot of an AlertmanagerConfig object.
type objectVersion struct {
	id     string // namespace and name
	object *monitoringv1alpha1.AlertmanagerConfig
	text   string // the rendered configuration, including the content of Secrets
}

// A rejectedVersion records that the server rejected a version of an object.
type rejectedVersion struct {
	text    string
	err     error
	retryAt time.Time // when it is retried even if unchanged
}

// NewAlerts returns an Alerts. It makes no requests until Write is called.
func NewAlerts(cfg AlertsConfig) *Alerts {
	return &Alerts{
		log:      cfg.Log,
		cfg:      cfg,
		accepted: map[string]*objectVersion{},
		rejected: map[string]rejectedVersion{},
	}
}

// Write keeps the Alertmanager up to date until ctx is done. It checks isOwner before each change.
func (a *Alerts) Write(ctx context.Context, isOwner func() bool) error {
	key := watch.Key{Resource: "alertmanagerconfigs", Label: a.cfg.Objects}
	s, err := openSession(ctx, a.cfg.API, a.cfg.Log, key, a.cfg.Namespaces)
	if err != nil {
		return err
	}
	defer s.close()

	updated := make(chan struct{}, 1)
	cache := secretcache.New(secretcache.From(s.set.Client()), func() {
		s.notifyChange()
		syncs.Notify(updated)
	})

	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { cache.Run(ctx) })

	recorder := newEventRecorder(s.set.Client(), a.cfg.Log, alertmanagerConfig)
	s.reconcileLoop(ctx, a.cfg.Every, func() error {
		cache.Changed() // discard the changes: every reference is looked up again anyway
		secrets := &secretResolver{ctx: ctx, cache: cache, updated: updated, used: map[translate.Ref]bool{}}
		err := a.reconcile(ctx, isOwner, s, secrets)
		recorder.recordErrors(ctx, a.Status().Objects)
		return err
	})
	return nil
}

// reconcile compares the objects with the server once and applies the differences. After an error,
// the caller should retry soon.
func (a *Alerts) reconcile(ctx context.Context, isOwner func() bool, s *watchSession, secrets *secretResolver) error {
	objects, err := s.listObjects()
	if err != nil {
		return a.recordError(err)
	}

	list, want := a.renderObjects(ctx, objects, secrets)
	if secrets.pending != nil {
		err := fmt.Errorf("waiting for referenced Secrets and ConfigMaps: %w", secrets.pending)
		return a.recordError(notSyncedError{err})
	}
	secrets.cache.Keep(func(r translate.Ref) bool { return secrets.used[r] })

	others, err := a.updateServer(ctx, isOwner, want, secrets.lookup)
	for i, o := range list {
		if r, ok := a.rejected[o.Namespace+"/"+o.Name]; ok && o.Err == "" {
			list[i].Err = r.err.Error()
		}
	}

	a.recordResult(list, others, err)
	return err
}

// A secretResolver resolves references during one reconciliation. It waits for references that have
// not been fetched yet.
type secretResolver struct {
	ctx     context.Context
	cache   *secretcache.Cache
	updated <-chan struct{} // signals an update of cache
	used    map[translate.Ref]bool
	pending error // set once a lookup has timed out
}

// lookupTimeout limits the wait for the first fetch of a reference.
const lookupTimeout = 10 * time.Second

func (s *secretResolver) lookup(r translate.Ref) (translate.Content, error) {
	s.used[r] = true
	timeout := time.NewTimer(lookupTimeout)
	defer timeout.Stop()

	for {
		c, err := s.cache.Lookup(r)
		if !errors.Is(err, secretcache.ErrPending) {
			return c, err
		}
		if s.pending != nil { // an earlier lookup timed out
			return c, err
		}

		select {
		case <-s.updated:
		case <-timeout.C:
			s.pending = err
		case <-s.ctx.Done():
			s.pending = err
		}
	}
}

// renderObjects returns the validation result and the desired version of each object. An invalid or
// rejected object falls back to its last accepted version, if that can still be rendered.
func (a *Alerts) renderObjects(
	ctx context.Context, objects []*watch.Custom, secrets *secretResolver,
) (list []Object, want map[string]*objectVersion) {
	slices.SortFunc(objects, func(x, y *watch.Custom) int {
		return cmp.Or(cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
	})

	want = map[string]*objectVersion{}
	exists := map[string]bool{}
	for _, c := range objects {
		id := c.Namespace + "/" + c.Name
		exists[id] = true

		var current *objectVersion
		err := c.Err
		if err == nil {
			current, err = a.cfg.Base.renderObject(ctx, c.Object.(*monitoringv1alpha1.AlertmanagerConfig), secrets.lookup)
		}
		o := Object{Namespace: c.Namespace, Name: c.Name, UID: string(c.UID)}
		if err != nil {
			o.Err = err.Error()
		}

		r, wasRejected := a.rejected[id]
		isSameVersion := wasRejected && err == nil && r.text == current.text
		rejected := isSameVersion && time.Now().Before(r.retryAt)
		if !rejected {
			delete(a.rejected, id)
		}

		if err != nil || rejected {
			current = nil
			if previous := a.accepted[id]; previous != nil {
				current, _ = a.cfg.Base.renderObject(ctx, previous.object, secrets.lookup)
			}
		}
		if current != nil {
			want[id] = current
		}
		list = append(list, o)
	}

	maps.DeleteFunc(a.rejected, func(id string, _ rejectedVersion) bool { return !exists[id] })
	return list, want
}

// updateServer writes the desired versions to the server. others describes the configuration of a
// competing writer, if there is one.
func (a *Alerts) updateServer(
	ctx context.Context, isOwner func() bool, want map[string]*objectVersion, lookup translate.Lookup,
) (others []string, err error) {
	doc, err := a.cfg.Base.buildDocument(ctx, want, lookup)
	if err != nil {
		return nil, err
	}
	have, err := a.cfg.Server.readConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}

	isAsSent := reflect.DeepEqual(doc, a.sent) && reflect.DeepEqual(have, a.listed)
	if isAsSent || have.equal(doc) {
		a.accepted = want
		a.sent = doc
		a.listed = have
		a.baseAccepted = true
		return nil, nil
	}

	if reflect.DeepEqual(doc, a.sent) { // another writer has replaced the configuration
		if time.Since(a.restored) < rejectionRetryInterval {
			return []string{have.summary()}, nil
		}
		a.restored = time.Now()
	}

	var changes []*objectVersion
	kept := map[string]*objectVersion{}
	for _, id := range slices.Sorted(maps.Keys(want)) {
		if previous := a.accepted[id]; previous != nil {
			kept[id] = previous
			if previous.text == want[id].text {
				continue
			}
		}
		changes = append(changes, want[id])
	}
	a.accepted = kept

	if err := a.sendChanges(ctx, isOwner, changes, lookup); err != nil {
		return nil, err
	}

	have, err = a.cfg.Server.readConfig(ctx)
	if err == nil && have.summary() == a.sent.summary() {
		a.listed = have // otherwise another writer has already replaced it
	}
	return nil, err
}

// sendChanges writes as many of the changes as the server accepts, and records the rejected ones.
func (a *Alerts) sendChanges(
	ctx context.Context, isOwner func() bool, changes []*objectVersion, lookup translate.Lookup,
) error {
	if !isOwner() {
		return errors.New("another node writes the configuration now")
	}

	all := maps.Clone(a.accepted)
	for _, v := range changes {
		all[v.id] = v
	}
	doc, err := a.cfg.Base.buildDocument(ctx, all, lookup)
	if err != nil {
		return err
	}

	err = a.cfg.Server.writeConfig(ctx, doc)
	switch rejected := errors.As(err, new(Refused)); {
	case err == nil:
		a.accepted = all
		a.sent = doc
		a.baseAccepted = true
		a.log.Info("changed the configuration of the Alertmanager", "objects", len(all))
		return nil
	case !rejected:
		return fmt.Errorf("write configuration: %w", err)
	case len(changes) == 0:
		return fmt.Errorf("write configuration, global_config by itself: %w", err)
	case len(changes) > 1:
		half := len(changes) / 2
		firstErr := a.sendChanges(ctx, isOwner, changes[:half], lookup)
		secondErr := a.sendChanges(ctx, isOwner, changes[half:], lookup)
		return cmp.Or(firstErr, secondErr)
	}

	if !a.baseAccepted { // Base may be the cause
		if err := a.sendChanges(ctx, isOwner, nil, lookup); err != nil {
			return err
		}
	}

	a.rejected[changes[0].id] = rejectedVersion{
		text:    changes[0].text,
		err:     err,
		retryAt: time.Now().Add(rejectionRetryInterval),
	}
	return nil
}
