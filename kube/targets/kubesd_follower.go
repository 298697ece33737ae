package targets

import (
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/kube/watch"
)

// A podFollower is a Lease of endpoints or endpoint slices that also reports an update when one of
// their pods changes.
//
// Prometheus' discoverers read a pod only when its endpoints change. The labels of a target would
// then depend on the order of the changes, and differ between nodes.
type podFollower struct {
	*watch.Lease
	pods *watch.Lease
}

// AddEventHandler passes changes to h until Close.
func (f podFollower) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	r, err := f.Lease.AddEventHandler(h)
	if err != nil {
		return nil, err
	}

	update := func(pod any) {
		key, _ := cache.DeletionHandlingMetaNamespaceKeyFunc(pod) // the cache has computed it before
		list, _ := f.GetIndexer().ByIndex(watch.TargetIndex, key) // the index exists
		for _, obj := range list {
			h.OnUpdate(obj, obj)
		}
	}
	_, err = f.pods.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(pod any, isInitial bool) {
			if !isInitial { // the discoverers wait for the first list
				update(pod)
			}
		},
		UpdateFunc: func(_, pod any) { update(pod) },
		DeleteFunc: update,
	})
	return r, err
}
