package watch

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// ReflectBuiltin is like Reflect for any resource of k8s.io/api. object is an empty object of its type.
func (s *Set) ReflectBuiltin(k Key, object runtime.Object, store cache.ReflectorStore) (w *Watch, stop func()) {
	kinds, _, err := scheme.Scheme.ObjectKinds(object)
	if err != nil {
		panic(fmt.Sprintf("BUG: cannot watch resource %s: %v", k.Resource, err))
	}

	client := groupClient{s.typed.CoreV1().RESTClient(), kinds[0].GroupVersion()}
	w = &Watch{Key: k, log: s.log}
	return w, s.startReflector(listWatcher{w.trackRequests(newTypedClient(k, client)), k.IsSmall}, object, store)
}

// startReflector fills a store until stop or Close.
func (s *Set) startReflector(lw listWatcher, object runtime.Object, store cache.ReflectorStore) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	s.running.Go(func() { cache.NewReflector(lw, object, store, 0).RunWithContext(ctx) })
	return cancel
}

// A groupClient sends requests to any API group. The client of the core group can decode all
// built-in types.
type groupClient struct {
	core    rest.Interface
	version schema.GroupVersion
}

// Get begins a GET request.
func (c groupClient) Get() *rest.Request {
	if c.version.Group == "" {
		return c.core.Get()
	}
	return c.core.Get().AbsPath("/apis", c.version.Group, c.version.Version)
}

func newTypedClient(k Key, client cache.Getter) resourceClient {
	lw := cache.NewFilteredListWatchFromClient(client, k.Resource, k.Namespace, func(*metav1.ListOptions) {})
	return resourceClient{key: k, listFunc: lw.ListWithContext, watchFunc: lw.WatchWithContext}
}
