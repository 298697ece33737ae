package kubeevents

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/divvy-collector/divvy/kube"
)

const (
	pageSize = 500    // events per response
	maxHeld  = 20_000 // events in memory; tests override it
	maxBatch = 1000   // events that are appended together

	requestTimeout = 30 * time.Second // for one page

	// watchTimeout is the minimum duration of a watch, before jitter. A silently dead connection is
	// detected when the watch expires.
	watchTimeout = 5 * time.Minute
)

// listAndWatch watches for events. It first lists them if the cursor has no version that the API
// server still serves.
func (r *namespaceReader) listAndWatch(ctx context.Context) error {
	latest, err := r.fetchLatestVersion(ctx)
	if err != nil {
		return err
	}

	listed := false
	if r.at.Version == 0 || latest < r.at.Version { // no version, or the versions were reset
		r.at.Version = 0
		if err := r.listEvents(ctx); err != nil {
			return err
		}
		listed = true
	}

	err = r.watchEvents(ctx)
	if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
		if listed {
			return r.wrapError("watch", err)
		}
		if err := r.listEvents(ctx); err != nil {
			return err
		}
		err = r.watchEvents(ctx)
	}
	return err
}

// wrapError adds the verb, resource and namespace of the request to err.
func (r *namespaceReader) wrapError(verb string, err error) error {
	return kube.Question{Verb: verb, Resource: "events", Namespace: r.namespace}.Wrap(err)
}

// listPage requests one page of events.
func (r *namespaceReader) listPage(ctx context.Context, o metav1.ListOptions) (*corev1.EventList, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.set.Client.CoreV1().Events(r.namespace).List(ctx, o)
	return list, r.wrapError("list", err)
}

// fetchLatestVersion returns the current resource version of the cluster.
func (r *namespaceReader) fetchLatestVersion(ctx context.Context) (uint64, error) {
	list, err := r.listPage(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return 0, err
	}
	return parseVersion(list.ResourceVersion)
}

func parseVersion(text string) (uint64, error) {
	version, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read version of events: %q is not a number", text)
	}
	return version, nil
}

// listEvents sends all new events, oldest first. If there are more than maxHeld, it sends the
// oldest and lists again.
func (r *namespaceReader) listEvents(ctx context.Context) error {
	for {
		held, version, err := r.collectNewEvents(ctx)
		if err != nil {
			return err
		}

		hasMore := len(held) > r.maxHeld
		for batch := range slices.Chunk(held[:min(len(held), r.maxHeld)], maxBatch) {
			if err := r.sendEvents(ctx, batch); err != nil {
				return err
			}
		}

		if !hasMore {
			r.at.Version = max(r.at.Version, version)
			r.storeCursor()
			return nil
		}
	}
}

// collectNewEvents returns the oldest new events, sorted by version. It returns maxHeld+1 events if
// there are more than maxHeld.
func (r *namespaceReader) collectNewEvents(ctx context.Context) (held []event, version uint64, err error) {
	o := metav1.ListOptions{Limit: pageSize}
	for {
		list, err := r.listPage(ctx, o)
		if err != nil {
			return nil, 0, err
		}
		if version, err = parseVersion(list.ResourceVersion); err != nil {
			return nil, 0, err
		}

		for i := range list.Items {
			e, err := convertEvent(&list.Items[i], r.set.JSON)
			if err != nil {
				return nil, 0, err
			}
			if r.at.isNew(e) {
				held = append(held, e)
			}
		}

		o.Continue = list.Continue
		if len(held) > 2*r.maxHeld || o.Continue == "" {
			slices.SortFunc(held, func(a, b event) int { return cmp.Compare(a.version, b.version) })
			held = slices.Clip(held[:min(len(held), r.maxHeld+1)])
		}
		if o.Continue == "" {
			return held, version, nil
		}
	}
}

// watchEvents sends events as they happen, until the API server ends the stream.
func (r *namespaceReader) watchEvents(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	seconds := int64((watchTimeout + rand.N(watchTimeout)) / time.Second)
	w, err := r.set.Client.CoreV1().Events(r.namespace).Watch(ctx, metav1.ListOptions{
		ResourceVersion:     strconv.FormatUint(r.at.Version, 10),
		AllowWatchBookmarks: true,
		TimeoutSeconds:      &seconds,
	})
	if err != nil {
		return r.wrapError("watch", err)
	}
	defer w.Stop()
	r.reportError(r.namespace, nil)

	ticker := time.NewTicker(checkpointInterval)
	defer ticker.Stop()
	for {
		select {
		case change, ok := <-w.ResultChan():
			if !ok {
				return nil
			}
			more, err := r.sendChanges(ctx, change, w.ResultChan())
			if err != nil || !more {
				return err
			}
		case <-ticker.C:
			r.startCheckpoint(ctx)
		case ok := <-r.delivered:
			r.delivered = nil
			if ok {
				r.turn.Copy(r.checkpoint.encode())
			} else {
				r.checkpoint = cursor{}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// sendChanges sends the events of first and of any further changes that have already arrived. It
// returns false at the end of the stream.
func (r *namespaceReader) sendChanges(ctx context.Context, first watch.Event, next <-chan watch.Event) (more bool, err error) {
	changes, more := drainChanges(first, next)

	var batch []event
	var version uint64
	for _, c := range changes {
		var e event
		if e, err = r.convertChange(c); err != nil {
			break
		}
		version = e.version
		if e.line != nil {
			batch = append(batch, e)
		}
	}

	if err := r.sendEvents(ctx, batch); err != nil {
		return false, err
	}

	if version > r.at.Version { // a bookmark or a deletion
		r.at.Version = version
		r.storeCursor()
	}
	return more, err
}

// drainChanges returns first and the changes that can be received without blocking. more is false
// at the end of the stream.
func drainChanges(first watch.Event, next <-chan watch.Event) (list []watch.Event, more bool) {
	list = []watch.Event{first}
	for len(list) < maxBatch {
		select {
		case c, ok := <-next:
			if !ok {
				return list, false
			}
			list = append(list, c)
		default:
			return list, true
		}
	}
	return list, true
}

// convertChange converts a watch event. For a change that yields no line, only the version is set.
func (r *namespaceReader) convertChange(c watch.Event) (event, error) {
	e, ok := c.Object.(*corev1.Event)
	switch {
	case c.Type == watch.Error:
		return event{}, r.wrapError("watch", apierrors.FromObject(c.Object))
	case !ok:
		return event{}, fmt.Errorf("watch events: unexpected object of type %T", c.Object)
	case c.Type == watch.Added || c.Type == watch.Modified:
		return convertEvent(e, r.set.JSON)
	}

	version, err := parseVersion(e.ResourceVersion)
	return event{version: version}, err
}
