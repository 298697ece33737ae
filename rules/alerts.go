package rules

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

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/kube/operator/refs"
	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/kube/watch"
)

// alertmanagerConfig is the kind of objects that Alerts reads.
const alertmanagerConfig = "AlertmanagerConfig"

// AlertsConfig says which objects are written to which Alertmanager.
type AlertsConfig struct {
	API        *rest.Config
	Objects    string // selector of labels; "": all
	Namespaces string // selector of Kubernetes' namespaces by their labels; "": all
	Base       Base
	Server     Alertmanager
	Every      time.Duration // after which the server is looked at again although nothing has changed
	Log        *slog.Logger
}

// Alerts keeps the configuration of one tenant of an Alertmanager equal to a Base with
// AlertmanagerConfig objects. Only one may do so at a time: Write is for a once.Task.
//
// An Alertmanager takes one text or refuses it, and says not always whose part is wrong. So
// when it refuses, the changes are sent in halves until those are found that it refuses. What
// it had taken of their objects before stays.
type Alerts struct {
	board
	cfg     AlertsConfig
	taken   map[string]*version // by object: what the server has
	refused map[string]refusedVersion
	works   bool // the server has taken Base before

	sent     Document  // what the server took last
	listed   Document  // how it lists that
	restored time.Time // when somebody else's was replaced last
}

// A version is an object as it was at a time.
type version struct {
	id     string // namespace and name
	object *monitoringv1alpha1.AlertmanagerConfig
	text   string // what it adds, with the content of Secrets
}

// refusedVersion is one that the server does not take.
type refusedVersion struct {
	text  string
	why   error
	until time.Time // when it is tried again all the same
}

// NewAlerts returns one that has not asked anybody yet.
func NewAlerts(cfg AlertsConfig) *Alerts {
	return &Alerts{board: board{log: cfg.Log}, cfg: cfg, taken: map[string]*version{}, refused: map[string]refusedVersion{}}
}

// Write keeps the Alertmanager up to date until ctx is done. mine is asked before each change.
func (a *Alerts) Write(ctx context.Context, mine func() bool) error {
	s, err := openSession(ctx, a.cfg.API, a.cfg.Log, watch.Key{Resource: "alertmanagerconfigs", Label: a.cfg.Objects}, a.cfg.Namespaces)
	if err != nil {
		return err
	}
	defer s.close()
	answered := make(chan struct{}, 1)
	book := refs.New(refs.From(s.set.Client()), func() {
		s.tell()
		select {
		case answered <- struct{}{}:
		default:
		}
	})
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { book.Run(ctx) })
	teller := newTeller(s.set.Client(), a.cfg.Log, alertmanagerConfig)
	s.keep(ctx, a.cfg.Every, func() error {
		book.Changed() // what has is read anew in any case
		err := a.look(ctx, mine, s, &secrets{ctx: ctx, book: book, answered: answered, used: map[translate.Ref]bool{}})
		teller.tell(ctx, a.Status().Objects)
		return err
	})
	return nil
}

// look compares once, and changes what differs. The error is a reason to look again soon.
func (a *Alerts) look(ctx context.Context, mine func() bool, s *session, secrets *secrets) error {
	objects, err := s.objects()
	if err != nil {
		return a.failed(err)
	}
	list, want := a.read(ctx, objects, secrets)
	if secrets.pending != nil {
		return a.failed(unseen{fmt.Errorf("waiting for what objects refer to: %w", secrets.pending)})
	}
	secrets.book.Keep(func(r translate.Ref) bool { return secrets.used[r] })
	others, err := a.update(ctx, mine, want, secrets.find)
	for i, o := range list {
		if r, ok := a.refused[o.Namespace+"/"+o.Name]; ok && o.Err == "" {
			list[i].Err = r.why.Error()
		}
	}
	a.report(list, others, err)
	return err
}

// secrets answers from a Book in one look, and waits for first answers.
type secrets struct {
	ctx      context.Context
	book     *refs.Book
	answered <-chan struct{} // there is news in book
	used     map[translate.Ref]bool
	pending  error // there was no answer in time
}

// patience is how long a look waits for a first answer.
const patience = 10 * time.Second

func (s *secrets) find(r translate.Ref) (translate.Content, error) {
	s.used[r] = true
	late := time.NewTimer(patience)
	defer late.Stop()
	for {
		c, err := s.book.Lookup(r)
		if !errors.Is(err, refs.ErrPending) {
			return c, err
		}
		if s.pending != nil { // it has waited before
			return c, err
		}
		select {
		case <-s.answered:
		case <-late.C:
			s.pending = err
		case <-s.ctx.Done():
			s.pending = err
		}
	}
}

// read returns how the objects fare by themselves, and what the server is to have of them. Of
// one that is wrong that is what it had before, if it is still complete.
func (a *Alerts) read(ctx context.Context, objects []*watch.Custom, secrets *secrets) (list []Object, want map[string]*version) {
	want = map[string]*version{}
	exists := map[string]bool{}
	slices.SortFunc(objects, func(x, y *watch.Custom) int {
		return cmp.Or(cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
	})
	for _, c := range objects {
		id := c.Namespace + "/" + c.Name
		exists[id] = true
		now, err := (*version)(nil), c.Err
		if err == nil {
			now, err = a.cfg.Base.version(ctx, c.Object.(*monitoringv1alpha1.AlertmanagerConfig), secrets.find)
		}
		o := Object{Namespace: c.Namespace, Name: c.Name, UID: string(c.UID)}
		r, refused := a.refused[id]
		refused = refused && err == nil && r.text == now.text && time.Now().Before(r.until)
		if err != nil {
			o.Err = err.Error()
		}
		if !refused {
			delete(a.refused, id)
		}
		if err != nil || refused {
			now = nil
			if before := a.taken[id]; before != nil {
				now, _ = a.cfg.Base.version(ctx, before.object, secrets.find)
			}
		}
		if now != nil {
			want[id] = now
		}
		list = append(list, o)
	}
	maps.DeleteFunc(a.refused, func(id string, _ refusedVersion) bool { return !exists[id] })
	return list, want
}

// update has the server take what is wanted. others says who else writes to it.
func (a *Alerts) update(ctx context.Context, mine func() bool, want map[string]*version, find translate.Lookup) (others []string, err error) {
	doc, err := a.cfg.Base.document(ctx, want, find)
	if err != nil {
		return nil, err
	}
	have, err := a.cfg.Server.read(ctx)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	if have.same(doc) || reflect.DeepEqual(doc, a.sent) && reflect.DeepEqual(have, a.listed) {
		a.taken, a.sent, a.listed, a.works = want, doc, have, true
		return nil, nil
	}
	if reflect.DeepEqual(doc, a.sent) { // somebody else has written
		if time.Since(a.restored) < refusedFor {
			return []string{have.owner()}, nil
		}
		a.restored = time.Now()
	}
	var changes []*version
	kept := map[string]*version{}
	for _, id := range slices.Sorted(maps.Keys(want)) {
		if before := a.taken[id]; before != nil {
			kept[id] = before
			if before.text == want[id].text {
				continue
			}
		}
		changes = append(changes, want[id])
	}
	a.taken = kept
	if err := a.send(ctx, mine, changes, find); err != nil {
		return nil, err
	}
	if have, err = a.cfg.Server.read(ctx); err == nil && have.owner() == a.sent.owner() {
		a.listed = have // otherwise somebody else was as quick
	}
	return nil, err
}

// send has the server take as many of the changes as it does, and notes why it refuses others.
func (a *Alerts) send(ctx context.Context, mine func() bool, changes []*version, find translate.Lookup) error {
	if !mine() {
		return errors.New("another node writes the configuration now")
	}
	all := maps.Clone(a.taken)
	for _, v := range changes {
		all[v.id] = v
	}
	doc, err := a.cfg.Base.document(ctx, all, find)
	if err != nil {
		return err
	}
	err = a.cfg.Server.write(ctx, doc)
	switch refused := errors.As(err, new(Refused)); {
	case err == nil:
		a.taken, a.sent, a.works = all, doc, true
		a.log.Info("changed the configuration of the Alertmanager", "objects", len(all))
		return nil
	case !refused:
		return fmt.Errorf("write configuration: %w", err)
	case len(changes) == 0:
		return fmt.Errorf("write configuration, global_config by itself: %w", err)
	case len(changes) > 1:
		half := len(changes) / 2
		return cmp.Or(a.send(ctx, mine, changes[:half], find), a.send(ctx, mine, changes[half:], find))
	}
	if !a.works { // it may be the fault of Base
		if err := a.send(ctx, mine, nil, find); err != nil {
			return err
		}
	}
	a.refused[changes[0].id] = refusedVersion{text: changes[0].text, why: err, until: time.Now().Add(refusedFor)}
	return nil
}
