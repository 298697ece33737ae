package secretcache

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes"

	"github.com/divvy-collector/divvy/kube/operator/translate"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fakeServer returns the response that the test has set.
type fakeServer struct {
	mu       sync.Mutex
	value    string
	err      error
	requests int
}

func (s *fakeServer) fetch(context.Context, translate.Ref) (translate.Content, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	if s.err != nil {
		return translate.Content{}, s.err
	}
	return translate.Content{Text: map[string]string{"k": s.value}}, nil
}

func (s *fakeServer) setResponse(value string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.value, s.err = value, err
}

var ref = translate.Ref{Namespace: "shop", Name: "c"}

// runWithCache calls f with a running Cache, in fake time.
func runWithCache(t *testing.T, f func(t *testing.T, s *fakeServer, b *Cache)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeServer{value: "one"}
		b := New(s.fetch, func() {})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { b.Run(ctx); close(done) }()
		f(t, s, b)
		cancel()
		<-done
	})
}

// checkLookup checks the cached result for ref, and whether it is reported as changed.
func checkLookup(t *testing.T, b *Cache, want string, wantChanged bool) {
	t.Helper()
	synctest.Wait()
	c, err := b.Lookup(ref)
	got := c.Text["k"]
	if err != nil {
		got = err.Error()
	}
	if changed := len(b.Changed()) > 0; got != want || changed != wantChanged {
		t.Errorf("%q, changed: %v; want %q, %v", got, changed, want, wantChanged)
	}
}

func TestLookupIsPendingUntilFetched(t *testing.T) {
	runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
		if _, err := b.Lookup(ref); !errors.Is(err, ErrPending) {
			t.Errorf("the first lookup returned %v", err)
		}
		checkLookup(t, b, "one", true)
		checkLookup(t, b, "one", false)
	})
}

func TestRefreshDetectsChange(t *testing.T) {
	runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
		_, _ = b.Lookup(ref)
		checkLookup(t, b, "one", true)
		s.setResponse("two", nil)
		time.Sleep(minRefreshInterval)
		checkLookup(t, b, "two", true)
		time.Sleep(minRefreshInterval)
		checkLookup(t, b, "two", false)
	})
}

func TestTransientErrorKeepsCachedContent(t *testing.T) {
	runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
		_, _ = b.Lookup(ref)
		checkLookup(t, b, "one", true)
		s.setResponse("", errors.New("no route"))
		time.Sleep(10 * minRefreshInterval)
		checkLookup(t, b, "one", false)
		s.setResponse("two", nil)
		time.Sleep(retryInterval)
		checkLookup(t, b, "two", true)
	})
}

func TestLookupStaysPendingAfterTransientError(t *testing.T) {
	runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
		s.setResponse("", errors.New("no route"))
		_, _ = b.Lookup(ref)
		synctest.Wait()
		if _, err := b.Lookup(ref); !errors.Is(err, ErrPending) {
			t.Errorf("got %v", err)
		}
		b.Changed()
		s.setResponse("one", nil)
		time.Sleep(retryInterval)
		checkLookup(t, b, "one", true)
	})
}

func TestNotFoundAndForbiddenReplaceCachedContent(t *testing.T) {
	resource := schema.GroupResource{Resource: "secrets"}
	for _, err := range []error{apierrors.NewNotFound(resource, "c"), apierrors.NewForbidden(resource, "c", nil)} {
		runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
			_, _ = b.Lookup(ref)
			checkLookup(t, b, "one", true)
			s.setResponse("", err)
			time.Sleep(minRefreshInterval)
			checkLookup(t, b, err.Error(), true)
			s.setResponse("two", nil)
			time.Sleep(minRefreshInterval)
			checkLookup(t, b, "two", true)
		})
	}
}

func TestUnusedReferencesAreEvicted(t *testing.T) {
	runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
		_, _ = b.Lookup(ref)
		checkLookup(t, b, "one", true)
		b.Keep(func(translate.Ref) bool { return false })
		time.Sleep(10 * minRefreshInterval)
		if s.requests != 1 {
			t.Errorf("got %d requests; want 1", s.requests)
		}
	})
}

// After the first fetches, the API server receives at most five requests per second on average,
// regardless of the number of references.
func TestRefreshesAreRateLimited(t *testing.T) {
	runWithCache(t, func(t *testing.T, s *fakeServer, b *Cache) {
		const n = 1000
		for i := range n {
			_, _ = b.Lookup(translate.Ref{Name: fmt.Sprint(i)})
		}
		synctest.Wait()
		synctest.Sleep(2*n*refreshSpacing + time.Second)
		if s.requests < 2*n || s.requests > 4*n {
			t.Errorf("%d references caused %d requests in two refresh intervals", n, s.requests)
		}
	})
}

func TestFromFetchesByName(t *testing.T) {
	s := kubefake.Start(t)
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "x"}
	s.Set("secrets", &corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{"k": []byte("v")}})
	s.Set("configmaps", &corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"k": "w"}})
	client, err := kubernetes.NewForConfig(s.Config())
	if err != nil {
		t.Fatal(err)
	}
	fetch := From(client)
	f := func(r translate.Ref, want string) {
		t.Helper()
		c, err := fetch(t.Context(), r)
		if got := fmt.Sprint(string(c.Bytes["k"]), c.Text["k"], err); got != want {
			t.Errorf("%v gives %s; want %s", r, got, want)
		}
	}
	f(translate.Ref{Secret: true, Namespace: "shop", Name: "x"}, "v<nil>")
	f(translate.Ref{Namespace: "shop", Name: "x"}, "w<nil>")
	f(translate.Ref{Secret: true, Namespace: "shop", Name: "y"}, `get secrets shop/y: secrets "y" not found`)
	f(translate.Ref{Namespace: "shop", Name: "y"}, `get configmaps shop/y: configmaps "y" not found`)
}
