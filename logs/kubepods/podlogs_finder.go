package kubepods

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	kube "k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	divvykube "github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry"
)

// The code in podlogs*.go finds the containers that PodLogs objects select, and the labels for their lines.
//
//	PodLogs objects ─┐
//	pods ────────────┼► labels of each container ─► rules of the object ─► Publish
//	namespaces ──────┘
//
// Invariant: an invalid object is skipped and does not affect the others.

// PodLogsConfig selects the PodLogs objects to use and the receiver of their containers.
type PodLogsConfig struct {
	API        *rest.Config
	Objects    string              // label selector for the objects; "": all
	Namespaces kube.Selector       // selects the namespaces of the objects
	Node       string              // restricts pods to this node; "": all nodes
	Isolation  divvykube.Isolation // restricts objects to the pods of their own namespace
	Log        *slog.Logger

	// Publish is called with the labels of all containers after each change.
	Publish func([]telemetry.Labels)
}

// A PodLogsFinder watches PodLogs objects and pods.
type PodLogsFinder struct {
	mu      sync.Mutex
	problem string
	invalid map[string]string // objects that cannot be used, and why
}

// Problem returns the reason why containers may be missing, or "", and a message for each invalid
// object.
func (f *PodLogsFinder) Problem() (missing string, invalid []string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for name, reason := range f.invalid {
		invalid = append(invalid, name+": "+reason)
	}
	slices.Sort(invalid)
	return f.problem, invalid
}

// debounceDelay is how long changes are collected before they are published.
const debounceDelay = time.Second

// Run publishes the selected containers until ctx is done.
func (f *PodLogsFinder) Run(ctx context.Context, cfg PodLogsConfig) error {
	set, err := watch.Open(cfg.API, cfg.Log)
	if err != nil {
		return fmt.Errorf("connect to Kubernetes: %w", err)
	}
	defer set.Close()
	set.Attach(ctx)

	changed := make(chan struct{}, 1)
	notify := func() { syncs.Notify(changed) }

	var leases [3]*watch.Lease
	list := &containerList{}
	pods := watch.Key{Resource: "pods"}
	if cfg.Node != "" {
		pods.Field = "spec.nodeName=" + cfg.Node
	}
	for i, k := range []watch.Key{{Resource: "podlogs", Label: cfg.Objects}, pods, {Resource: "namespaces"}} {
		leases[i] = set.Lease(k)
		defer leases[i].Close()

		onChange := func(obj any) {
			if name, err := cache.DeletionHandlingObjectToName(obj); err == nil && k == pods {
				list.markChanged(name.String())
			}
			notify()
		}
		handler := cache.ResourceEventHandlerFuncs{
			AddFunc:    onChange,
			UpdateFunc: func(_, obj any) { onChange(obj) },
			DeleteFunc: onChange,
		}
		if _, err := leases[i].AddEventHandler(handler); err != nil {
			return fmt.Errorf("watch %s: %w", k.Resource, err)
		}
	}

	reporting := supervise.NewGroup(ctx)
	defer reporting.Wait()
	reporting.Go(func() { accounting.PollFaults(ctx, condition.InputInvalid, f.listInvalid, nil) })
	reporting.Go(func() {
		accounting.PollFaults(ctx, condition.InputUnreadable, func() map[string]string { return f.listWatchErrors(leases) }, nil)
	})

	for {
		wait := time.Hour
		if !f.publishContainers(cfg, leases, list) {
			wait = debounceDelay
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
		case <-time.After(debounceDelay):
		}
	}
}

// listInvalid returns the errors by object.
func (f *PodLogsFinder) listInvalid() map[string]string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.invalid)
}

// listWatchErrors returns the failure of a watch that Problem lacks, because no object has changed since.
func (f *PodLogsFinder) listWatchErrors(leases [3]*watch.Lease) map[string]string {
	known, _ := f.Problem()
	for _, l := range leases {
		if err := l.Err(); err != nil && known == "" {
			return map[string]string{"the Kubernetes API": err.Error()}
		}
	}
	return nil
}

// publishContainers publishes the current containers. It returns false if a watch has not finished
// its initial list.
func (f *PodLogsFinder) publishContainers(cfg PodLogsConfig, leases [3]*watch.Lease, list *containerList) bool {
	var errs []error
	synced := true
	for _, l := range leases {
		errs = append(errs, l.Err())
		synced = synced && l.Seen()
	}

	f.mu.Lock()
	f.problem = ""
	if err := errors.Join(errs...); err != nil {
		f.problem = err.Error()
	}
	f.mu.Unlock()

	if !synced {
		return false
	}

	namespaces := map[string]kube.Set{}
	for _, item := range leases[2].GetStore().List() {
		if n, ok := item.(*corev1.Namespace); ok {
			namespaces[n.Name] = n.Labels
		}
	}

	selections := f.loadSelections(cfg, leases[0], namespaces)
	cfg.Publish(list.update(selections, namespaces, leases[1].GetIndexer()))
	return true
}

// loadSelections parses the objects in the selected namespaces, and returns the valid ones sorted
// by name.
func (f *PodLogsFinder) loadSelections(cfg PodLogsConfig, objects *watch.Lease, namespaces map[string]kube.Set) (list []podSelection) {
	invalid := map[string]string{}
	for _, item := range objects.GetStore().List() {
		c, ok := item.(*watch.Custom)
		if !ok || !cfg.Namespaces.Matches(namespaces[c.Namespace]) {
			continue
		}

		var sel podSelection
		err := c.Err
		if err == nil {
			sel, err = parsePodLogs(c.Object.(*watch.PodLogs))
		}
		if err != nil {
			invalid[c.Namespace+"/"+c.Name] = err.Error()
			continue
		}

		sel.object = c
		if cfg.Isolation.Restricts(c.Namespace) {
			sel.onlyNamespace = c.Namespace
		}
		list = append(list, sel)
	}
	slices.SortFunc(list, func(a, b podSelection) int { return strings.Compare(a.job, b.job) })

	f.mu.Lock()
	defer f.mu.Unlock()
	for name, reason := range invalid {
		if f.invalid[name] != reason {
			cfg.Log.Warn("skipping invalid PodLogs object", "object", name, "err", reason)
		}
	}
	f.invalid = invalid
	return list
}
