package cadvisor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/cadvisor/info/v1"
	v2 "github.com/google/cadvisor/info/v2"
	"github.com/google/cadvisor/lib/manager"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// createCgroup creates a cgroup below the root for the duration of the test, and returns its path.
func createCgroup(t *testing.T, name string) string {
	t.Helper()
	testenv.RequireIntegration(t, "root and cgroups")
	if os.Getuid() != 0 {
		t.Skip("only root can create cgroups")
	}
	roots := []string{"/sys/fs/cgroup"}
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err != nil {
		roots = []string{"/sys/fs/cgroup/cpu", "/sys/fs/cgroup/memory"}
	}
	for _, root := range roots {
		dir := filepath.Join(root, name)
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := os.Remove(dir); err != nil {
				t.Error(err)
			}
		})
	}
	return "/" + name
}

// createContainerCgroup returns the path and the container ID of a new cgroup.
func createContainerCgroup(t *testing.T) (path, id string) {
	t.Helper()
	id = fmt.Sprintf("%.32x", rand.Text()+rand.Text())
	return createCgroup(t, "divvy-test-"+id), id
}

// startRun calls Run until the test ends, and returns a registry with its collectors.
func startRun(t *testing.T, s Settings) *prometheus.Registry {
	t.Helper()
	if s.Kinds.set == nil {
		s.Kinds, _ = ParseKinds([]string{"memory", "network"}, nil)
	}
	s.AllLabels, s.Storage = true, time.Minute
	ctx, cancel := context.WithCancel(context.Background())
	registry, ready := prometheus.NewRegistry(), make(chan struct{})
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	running.Go(func() {
		defer cancel()
		if err := Run(ctx, s, func(c ...prometheus.Collector) { registry.MustRegister(c...); close(ready) }); err != nil {
			t.Error(err)
		}
	})
	select {
	case <-ready:
	case <-ctx.Done():
		t.FailNow()
	}
	return registry
}

// hasSeries reports whether one line of a scrape contains all parts.
func hasSeries(r *prometheus.Registry, parts ...string) bool {
	w := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	return slices.ContainsFunc(strings.Split(w.Body.String(), "\n"), func(line string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

// waitForSeries polls in real time, because the manager waits for the kernel and for sockets.
func waitForSeries(t *testing.T, r *prometheus.Registry, parts ...string) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(time.Minute); !hasSeries(r, parts...); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("no series has %q", parts)
		}
	}
}

// serveContainerd serves a containerd whose containers are all in one namespace.
func serveContainerd(t *testing.T, socket, namespace string) {
	t.Helper()
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		got := metadata.ValueFromIncomingContext(stream.Context(), "containerd-namespace")
		if !strings.HasSuffix(method, "/Version") && !slices.Equal(got, []string{namespace}) {
			return errors.New("not found")
		}
		return servers.serveStream(nil, stream)
	}))
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	t.Cleanup(func() { server.Stop(); serving.Wait() })
}

func replaceResponse(t *testing.T, pattern, body string) {
	servers.replace(pattern, []byte(body))
	t.Cleanup(func() { servers.replace("", nil) })
}

func TestPlainCgroupsAreReportedByDefault(t *testing.T) {
	early := createCgroup(t, "divvy-test-"+rand.Text())
	createCgroup(t, "divvy-test-\xff"+rand.Text()) // an invalid label value
	r := startRun(t, testSettings)
	waitForSeries(t, r, "container_memory_usage_bytes{", `id="`+early+`"`)
	late := createCgroup(t, "divvy-test-"+rand.Text())
	waitForSeries(t, r, "container_memory_usage_bytes{", `id="`+late+`"`)
}

func TestDockerOnlyOmitsPlainCgroups(t *testing.T) {
	plain := createCgroup(t, "divvy-test-"+rand.Text())
	path, _ := createContainerCgroup(t)
	s := testSettings
	s.DockerOnly = true
	r := startRun(t, s)
	waitForSeries(t, r, "container_memory_usage_bytes{", `id="`+path+`"`, `image="web:1"`)
	if hasSeries(r, plain) {
		t.Errorf("%s is reported", plain)
	}
}

func TestResctrlDoesNotStopCollection(t *testing.T) {
	path := createCgroup(t, "divvy-test-"+rand.Text())
	s := testSettings
	s.Kinds, _ = ParseKinds([]string{"memory", "resctrl", "process", "perf_event"}, nil)
	waitForSeries(t, startRun(t, s), "container_processes{", `id="`+path+`"`)
}

func TestDockerNeedsNeitherContainerdNorItsStorageDirectory(t *testing.T) {
	for _, driver := range []string{"overlayfs", "overlay2"} {
		t.Run(driver, func(t *testing.T) {
			path, _ := createContainerCgroup(t)
			replaceResponse(t, "/info", `{"ServerVersion":"29.1.0","Driver":"`+driver+`","DockerRootDir":"/none"}`)
			s := testSettings
			s.DockerOnly = true
			s.ContainerdHost = filepath.Join(t.TempDir(), "none")
			s.EnvPrefixes = []string{"APP"}
			waitForSeries(t, startRun(t, s), "container_memory_usage_bytes{", `id="`+path+`"`, `name="web"`, `image="web:1"`,
				`container_label_a="b"`, `container_label_restartcount="1"`, `container_env_app="web"`)
		})
	}
}

func TestDockerContainerWithoutStorageHasNetworkMetrics(t *testing.T) {
	path, _ := createContainerCgroup(t)
	replaceResponse(t, "/containers/", strings.Replace(routes[0].Body, "container:d", "bridge", 1))
	s := testSettings
	s.ContainerdHost = filepath.Join(t.TempDir(), "none")
	waitForSeries(t, startRun(t, s), "container_network_receive_bytes_total{", `id="`+path+`"`, `name="web"`)
}

func TestEachRunUsesItsOwnContainerdAndNamespace(t *testing.T) {
	replaceResponse(t, "/containers/", `{"State":{"Running":false}}`) // Docker runs, without this container
	for _, namespace := range []string{"k8s.io", "default"} {
		t.Run(namespace, func(t *testing.T) {
			path, id := createContainerCgroup(t)
			s := testSettings
			s.ContainerdHost, s.ContainerdNamespace = filepath.Join(t.TempDir(), "s"), namespace
			serveContainerd(t, s.ContainerdHost, namespace)
			waitForSeries(t, startRun(t, s), `id="`+path+`"`, `name="`+id+`"`, `image="web:1"`)
		})
	}
}

func TestRuntimeThatStartsLaterIsUsed(t *testing.T) {
	for runtime, label := range map[string]string{"docker": `container_label_a="b"`, "containerd": `containerd_kind="sandbox"`} {
		t.Run(runtime, func(t *testing.T) {
			path, _ := createContainerCgroup(t)
			servers.dockerDown.Store(true)
			defer servers.dockerDown.Store(false)
			s := testSettings
			s.ContainerdHost = filepath.Join(t.TempDir(), "s")
			r := startRun(t, s)
			waitForSeries(t, r, `id="`+path+`"`)
			if hasSeries(r, label) {
				t.Fatal("the container has labels before its runtime has started")
			}
			if runtime == "docker" {
				servers.dockerDown.Store(false)
			} else {
				serveContainerd(t, s.ContainerdHost, s.ContainerdNamespace)
			}
			waitForSeries(t, r, `id="`+path+`"`, label)
		})
	}
}

// A partialResult imitates cAdvisor's manager when one container cannot be read.
type partialResult struct{ manager.Manager }

func (partialResult) Exists(name string) bool { return name == "/good" }

func (partialResult) GetRequestedContainersInfo(string, v2.RequestOptions) (map[string]*v1.ContainerInfo, error) {
	return map[string]*v1.ContainerInfo{"/good": {}, "/bad": nil}, errors.New("partial failures")
}

func TestUnreadableContainerDoesNotHideOthers(t *testing.T) {
	var p provider
	p.current.Store(new(manager.Manager(partialResult{})))
	if got, err := p.GetRequestedContainersInfo("/", v2.RequestOptions{}); err != nil || len(got) != 1 || got["/good"] == nil {
		t.Errorf("got %v, %v; want /good alone", got, err)
	}
}
