package kubestate

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func TestMain(m *testing.M) {
	utilruntime.ErrorHandlers = nil // their rate limit compares virtual time with the real time
	m.Run()
}

// retryTime is longer than the backoff of client-go.
const retryTime = 2 * time.Minute

// runWithServer runs a test in virtual time, with the pods bank/db and shop/web, and the node n1.
func runWithServer(t *testing.T, test func(*testing.T, *kubefake.Server)) {
	synctest.Test(t, func(t *testing.T) {
		api, stop := kubefake.StartIn(t, testnet.New())
		t.Cleanup(stop)

		addPod(api, "bank", "db")
		addPod(api, "shop", "web")
		api.Set("nodes", &corev1.Node{ObjectMeta: newMeta("", "n1")})
		test(t, api)
	})
}

func newMeta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace:   namespace,
		Name:        name,
		UID:         types.UID(namespace + name),
		Labels:      map[string]string{"app": name, "team": "a"},
		Annotations: map[string]string{"note": "two\n\"lines\""},
	}
}

func addPod(api *kubefake.Server, namespace, name string) {
	api.Set("namespaces", &corev1.Namespace{ObjectMeta: newMeta("", namespace)})
	api.Set("pods", &corev1.Pod{
		ObjectMeta: newMeta(namespace, name),
		Spec:       corev1.PodSpec{NodeSelector: map[string]string{"disk": "ssd"}, Containers: []corev1.Container{{Name: "app"}}},
		Status:     corev1.PodStatus{Phase: corev1.PodRunning, ContainerStatuses: []corev1.ContainerStatus{{Name: "app", RestartCount: 3}}},
	})
}

func locate(s Shard) owner.Locator {
	return owner.Locator{Key: owner.Key(xxhash.Sum64String(string(s)))}
}

const memoryLimitBytes = 1 << 30

// A fixture is a running Exporter with its latest output.
type fixture struct {
	*Exporter
	t      *testing.T
	shards *cell.Cell[[]Shard]
	status *cell.Cell[Status]
	heap   *memorytest.Heap
}

func startExporter(t *testing.T, api *rest.Config, settings Settings, node *owner.HostWatcher) *fixture {
	t.Helper()
	f := &fixture{t: t, shards: cell.New[[]Shard](nil), status: cell.New(Status{})}
	account, heap := memorytest.NewAccount(memoryLimitBytes)
	f.heap = heap
	f.Exporter = New(Config{Node: node, Memory: account, Locate: locate, Publish: f.shards.Set, Report: f.status.Set})
	if err := f.Update(api, settings); err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	running.Go(func() { f.Run(t.Context()) })
	t.Cleanup(running.Wait)

	advanceTime(2 * syncInterval)
	return f
}

// scrape returns the text of a page, or of its error.
func (f *fixture) scrape(shard Shard) string {
	ctx, cancel := context.WithTimeout(f.t.Context(), 10*time.Second)
	defer cancel()

	page, err := f.ReadPage(ctx, shard)
	if err != nil {
		return "error: " + err.Error()
	}

	var text strings.Builder
	if err := page.WriteText(&text); err != nil {
		f.t.Fatal(err)
	}
	return text.String()
}

func (f *fixture) expect(shard Shard, part string) {
	f.t.Helper()
	if got := f.scrape(shard); !strings.Contains(got, part) {
		f.t.Errorf("%s lacks %q:\n%s", shard, part, got)
	}
}

// advanceTime lets virtual time pass, and waits until all goroutines are idle.
func advanceTime(d time.Duration) {
	synctest.Sleep(d)
}
