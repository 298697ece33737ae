package watch

import (
	"context"
	"log/slog"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube"
)

// A Watch caches the objects that one Key selects. It is safe for concurrent use.
type Watch struct {
	Key       Key
	informer  cache.SharedIndexInformer
	leases    int // guarded by mu of the Set
	stop      context.CancelFunc
	log       *slog.Logger
	onFailure func() // is called for each failed request; may be nil

	mu       sync.Mutex // guards the fields below
	listErr  error      // error of the last list request
	watchErr error      // error of the last watch request
}

// Err returns the reason why the cache may be out of date, with the verb, the resource and the
// namespace. It returns nil if the cache is current.
func (w *Watch) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.errLocked()
}

// errLocked implements Err. The caller must hold mu.
func (w *Watch) errLocked() error {
	if w.listErr != nil {
		return w.listErr
	}
	return w.watchErr
}

// Denied reports whether the API server has rejected the request permanently: the account lacks
// permission, or the resource does not exist.
func (w *Watch) Denied() bool {
	err := w.Err()
	return apierrors.IsForbidden(err) || apierrors.IsNotFound(err)
}

// Seen reports whether the cache has completed its initial sync.
func (w *Watch) Seen() bool { return w.informer.HasSynced() }

// recordResult records the result of a request and logs changes of health. A successful watch also
// clears the list error, because it needs no list.
func (w *Watch) recordResult(verb string, err error) {
	if err != nil && w.onFailure != nil {
		w.onFailure()
	}
	err = kube.Question{Verb: verb, Resource: w.Key.Resource, Namespace: w.Key.Namespace}.Wrap(err)

	w.mu.Lock()
	before := w.errLocked()
	switch {
	case verb == "list":
		w.listErr = err
	case err == nil:
		w.listErr = nil
		w.watchErr = nil
	default:
		w.watchErr = err
	}
	after := w.errLocked()
	w.mu.Unlock()

	switch {
	case after == nil && before != nil:
		w.log.Info("Kubernetes API requests succeed again", "resource", w.Key.Resource, "namespace", w.Key.Namespace)
	case after != nil && before == nil:
		w.log.Warn("Kubernetes API request failed; retrying", "err", after)
	}
}
