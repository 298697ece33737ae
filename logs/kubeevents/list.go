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
	pageSize = 500    // events in an answer
	maxHeld  = 20_000 // events in memory, unless a test says otherwise
	maxBatch = 1000   // events that are appended together

	requestTimeout = 30 * time.Second // for an answer

	// watchTimeout is how long a watch lasts, about: a connection that died in silence is
	// noticed then.
	watchTimeout = 5 * time.Minute
)

// listAndWatch asks for all events if the cursor tells no version that the API server still knows,
// and then follows.
func (r *reader) listAndWatch(ctx context.Context) error {
	listed := false
	if latest, err := r.fetchLatestVersion(ctx); err != nil {
		return err
	} else if r.at.Version == 0 || latest < r.at.Version { // or versions have begun anew
		r.at.Version = 0
		if err := r.listEvents(ctx); err != nil {
			return err
		}
		listed = true
	}
	err := r.watchEvents(ctx)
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

// wrapError names what was asked.
func (r *reader) wrapError(verb string, err error) error {
	return kube.Question{Verb: verb, Resource: "events", Namespace: r.namespace}.Wrap(err)
}

// listPage asks for some events.
func (r *reader) listPage(ctx context.Context, o metav1.ListOptions) (*corev1.EventList, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := r.set.Client.CoreV1().Events(r.namespace).List(ctx, o)
	return list, r.wrapError("list", err)
}

// fetchLatestVersion returns that of the latest change of anything.
func (r *reader) fetchLatestVersion(ctx context.Context) (uint64, error) {
	list, err := r.listPage(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return 0, err
	}
	return parseVersion(list.ResourceVersion)
}

func parseVersion(text string) (uint64, error) {
	version, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("read version of events: %q is no number", text)
	}
	return version, nil
}

// listEvents sends all events that are new, the oldest first. Where there are too many, it takes
// the older ones and asks again.
func (r *reader) listEvents(ctx context.Context) error {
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

// collectNewEvents returns the oldest events that are new, in the order of their versions: more than
// maxHeld if there are others.
func (r *reader) collectNewEvents(ctx context.Context) (held []event, version uint64, err error) {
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
		if o.Continue = list.Continue; len(held) > 2*r.maxHeld || o.Continue == "" {
			slices.SortFunc(held, func(a, b event) int { return cmp.Compare(a.version, b.version) })
			held = slices.Clip(held[:min(len(held), r.maxHeld+1)])
		}
		if o.Continue == "" {
			return held, version, nil
		}
	}
}

// watchEvents sends events as they happen, until the API server ends the stream.
func (r *reader) watchEvents(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	seconds := int64((watchTimeout + rand.N(watchTimeout)) / time.Second)
	w, err := r.set.Client.CoreV1().Events(r.namespace).Watch(ctx, metav1.ListOptions{
		ResourceVersion: strconv.FormatUint(r.at.Version, 10), AllowWatchBookmarks: true, TimeoutSeconds: &seconds,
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
			if r.delivered = nil; ok {
				r.turn.Copy(r.checkpoint.encode())
			} else {
				r.checkpoint = cursor{}
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// sendChanges sends the event of a change, and those that have come by now. It returns false at the
// end of the stream.
func (r *reader) sendChanges(ctx context.Context, first watch.Event, next <-chan watch.Event) (more bool, err error) {
	changes, more := drainChanges(first, next)
	var batch []event
	var version uint64
	for _, c := range changes {
		var e event
		if e, err = r.convertChange(c); err != nil {
			break
		}
		if version = e.version; e.line != nil {
			batch = append(batch, e)
		}
	}
	if err := r.sendEvents(ctx, batch); err != nil {
		return false, err
	}
	if version > r.at.Version { // something else has changed
		r.at.Version = version
		r.storeCursor()
	}
	return more, err
}

// drainChanges returns a change with those that can be had without waiting, and false at the end of
// the stream.
func drainChanges(first watch.Event, next <-chan watch.Event) (list []watch.Event, more bool) {
	for list = []watch.Event{first}; len(list) < maxBatch; {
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

// convertChange reads one change. What makes no line has only a version.
func (r *reader) convertChange(c watch.Event) (event, error) {
	e, ok := c.Object.(*corev1.Event)
	switch {
	case c.Type == watch.Error:
		return event{}, r.wrapError("watch", apierrors.FromObject(c.Object))
	case !ok:
		return event{}, fmt.Errorf("read change of events: it has a %T", c.Object)
	case c.Type == watch.Added || c.Type == watch.Modified:
		return convertEvent(e, r.set.JSON)
	}
	version, err := parseVersion(e.ResourceVersion)
	return event{version: version}, err
}
