// Package podlogs finds the containers that PodLogs objects choose, with the labels that
// their lines get.
//
//	PodLogs objects ─┐
//	pods ────────────┼► labels of each container ─► rules of the object ─► Publish
//	namespaces ──────┘
//
// Invariant: an object that is wrong costs itself only.
package podlogs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	kube "k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry"
)

// Config says which objects count, and who takes what they choose.
type Config struct {
	API        *rest.Config
	Objects    string        // selector of objects by their labels; "": all
	Namespaces kube.Selector // of the namespaces whose objects count
	Node       string        // whose pods are looked at; "": all
	Log        *slog.Logger

	// Publish takes the labels of all containers whenever they have changed.
	Publish func([]telemetry.Labels)
}

// A Finder follows objects and pods.
type Finder struct {
	mu      sync.Mutex
	problem string
	wrong   map[string]string // objects that cannot be used, and why
}

// Problem says why containers may be missing, and names objects that are wrong; "": all is
// well.
func (f *Finder) Problem() (missing string, wrong []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, why := range f.wrong {
		wrong = append(wrong, name+": "+why)
	}
	slices.Sort(wrong)
	return f.problem, wrong
}

// settles is for how long changes are gathered.
const settles = time.Second

// Run publishes what there is until ctx is done.
func (f *Finder) Run(ctx context.Context, cfg Config) error {
	set, err := watch.Open(cfg.API, cfg.Log)
	if err != nil {
		return fmt.Errorf("connect to Kubernetes: %w", err)
	}
	defer set.Close()
	set.Attach(ctx)
	changed := make(chan struct{}, 1)
	tell := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	var leases [3]*watch.Lease
	list := &containerList{}
	pods := watch.Key{Resource: "pods"}
	if cfg.Node != "" {
		pods.Field = "spec.nodeName=" + cfg.Node
	}
	for i, k := range []watch.Key{{Resource: "podlogs", Label: cfg.Objects}, pods, {Resource: "namespaces"}} {
		leases[i] = set.Lease(k)
		defer leases[i].Close()
		note := func(obj any) {
			if name, err := cache.DeletionHandlingObjectToName(obj); err == nil && k == pods {
				list.markChanged(name.String())
			}
			tell()
		}
		if _, err := leases[i].AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc: note, UpdateFunc: func(_, obj any) { note(obj) }, DeleteFunc: note,
		}); err != nil {
			return fmt.Errorf("follow %s: %w", k.Resource, err)
		}
	}
	for {
		wait := time.Hour
		if !f.look(cfg, leases, list) {
			wait = settles
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
			continue
		case <-changed:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(settles):
		}
	}
}

// look publishes what there is now, and returns false if something was not listed yet.
func (f *Finder) look(cfg Config, leases [3]*watch.Lease, list *containerList) bool {
	var errs []error
	seen := true
	for _, l := range leases {
		errs, seen = append(errs, l.Err()), seen && l.Seen()
	}
	f.mu.Lock()
	f.problem = ""
	if err := errors.Join(errs...); err != nil {
		f.problem = err.Error()
	}
	f.mu.Unlock()
	if !seen {
		return false
	}
	spaces := map[string]kube.Set{}
	for _, item := range leases[2].GetStore().List() {
		if n, ok := item.(*corev1.Namespace); ok {
			spaces[n.Name] = n.Labels
		}
	}
	cfg.Publish(list.update(f.choices(cfg, leases[0], spaces), spaces, leases[1].GetIndexer()))
	return true
}

// choices returns the objects that count, by name.
func (f *Finder) choices(cfg Config, objects *watch.Lease, spaces map[string]kube.Set) (list []choice) {
	wrong := map[string]string{}
	for _, item := range objects.GetStore().List() {
		c, ok := item.(*watch.Custom)
		if !ok || !cfg.Namespaces.Matches(spaces[c.Namespace]) {
			continue
		}
		var one choice
		err := c.Err
		if err == nil {
			one, err = read(c.Object.(*watch.PodLogs))
		}
		if err != nil {
			wrong[c.Namespace+"/"+c.Name] = err.Error()
			continue
		}
		one.object = c
		list = append(list, one)
	}
	slices.SortFunc(list, func(a, b choice) int { return strings.Compare(a.job, b.job) })
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, why := range wrong {
		if f.wrong[name] != why {
			cfg.Log.Warn("PodLogs object is left out", "object", name, "err", why)
		}
	}
	f.wrong = wrong
	return list
}
