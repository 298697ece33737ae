package cadvisor

import (
	"bytes"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	v1 "github.com/google/cadvisor/info/v1"
	"github.com/google/cadvisor/lib/container"
	"github.com/google/cadvisor/lib/fs"
	"github.com/google/cadvisor/lib/metrics"
	"github.com/google/cadvisor/lib/watcher"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func encodeField(number protowire.Number, value string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
}

// encodeContainer returns containerd's response for a container with an OCI specification.
func encodeContainer(spec string) string {
	label := encodeField(1, "io.cri-containerd.kind") + encodeField(2, "sandbox")
	return encodeField(1, encodeField(1, "c")+encodeField(2, label)+encodeField(3, "web:1")+encodeField(4, encodeField(1, "runc"))+encodeField(5, encodeField(2, spec)))
}

const validSpec = `{"root":{"path":"rootfs"},"process":{"env":["APP=web"]}}`

// The responses of both runtimes. An input selects one by its index.
var routes = []fuzztest.Route{
	{Pattern: "/containers/", Body: `{"Id":"c","Name":"/web","Created":"2026-01-02T03:04:05Z","RestartCount":1,"State":{"Running":true,"Pid":1,"Health":{"Status":"healthy"}},` +
		`"Config":{"Image":"web:1","Labels":{"a":"b"},"Env":["APP=web"]},"HostConfig":{"NetworkMode":"container:d"},"NetworkSettings":{},"GraphDriver":{"Data":{}}}`},
	{Pattern: "/info", Body: `{"ServerVersion":"28.5.2","Driver":"overlayfs","DriverStatus":[["a","b"]],"DockerRootDir":"/none"}`},
	{Pattern: "/version", Body: `{"Version":"28.5.2","ApiVersion":"1.51"}`},
	{Pattern: "Containers/Get", Body: encodeContainer(validSpec)},
	{Pattern: "Tasks/Get", Body: encodeField(1, "\x18\x01\x20\x02")}, // the process 1 is running
	{Pattern: "Version/Version", Body: encodeField(1, "2.1.0")},
	{Pattern: "/_ping", Body: "OK"},
}

const containerRoute = 3

// servers runs as long as the process, because cAdvisor keeps its first clients.
var servers runtimeServers

// runtimeServers returns the bodies of routes, over HTTP for Docker and over gRPC for containerd.
type runtimeServers struct {
	dockerDown atomic.Bool // Docker closes each connection

	mu      sync.Mutex
	pattern string // of the route that returns body
	body    []byte
}

func (s *runtimeServers) replace(pattern string, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pattern, s.body = pattern, bytes.Clone(body)
}

func (s *runtimeServers) selectBody(path string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := routes[slices.IndexFunc(routes, func(r fuzztest.Route) bool { return strings.Contains(path, r.Pattern) })]
	if r.Pattern != s.pattern {
		return []byte(r.Body)
	}
	if r.Pattern == "Tasks/Get" {
		s.pattern = "" // cAdvisor would retry for three seconds
	}
	return s.body
}

func (s *runtimeServers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.dockerDown.Load() {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Api-Version", "1.51")
	_, _ = w.Write(s.selectBody(r.URL.Path))
}

func (s *runtimeServers) serveStream(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	response := new(emptypb.Empty)
	response.ProtoReflect().SetUnknown(s.selectBody(method))
	return stream.SendMsg(response)
}

// testSettings has the addresses of servers.
var testSettings Settings

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "cadvisor")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	socket, err := net.Listen("unix", filepath.Join(dir, "containerd"))
	if err != nil {
		log.Fatal(err)
	}
	containerd, docker := grpc.NewServer(grpc.UnknownServiceHandler(servers.serveStream)), httptest.NewServer(&servers)
	defer docker.Close()
	var running sync.WaitGroup
	defer running.Wait()
	defer containerd.Stop()
	running.Go(func() { _ = containerd.Serve(socket) })
	testSettings = Settings{DockerHost: "tcp://" + docker.Listener.Addr().String(), ContainerdHost: socket.Addr().String(), ContainerdNamespace: "k8s.io"}
	if err := testSettings.setFlags(); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

type emptyMachine struct{}

func (emptyMachine) GetMachineInfo() (*v1.MachineInfo, error) { return new(v1.MachineInfo), nil }
func (emptyMachine) GetVersionInfo() (*v1.VersionInfo, error) { return new(v1.VersionInfo), nil }

// inspectContainer makes the manager's calls for a new cgroup, and returns the labels of the
// container. The metrics for disks are off, because they run programs that a response selects.
func inspectContainer(runtime string) map[string]string {
	defer container.ClearContainerHandlerFactories()
	if plugins[runtime].InitializeFSContext(new(fs.Context)) != nil {
		return nil
	}
	if _, err := plugins[runtime].Register(emptyMachine{}, nil, container.MetricSet{container.CpuUsageMetrics: {}}); err != nil {
		return nil
	}
	h, accept, err := container.NewContainerHandler("/fuzz/"+strings.Repeat("c", 64), watcher.Raw, []string{"APP"}, true)
	if err != nil || !accept {
		return nil
	}
	defer h.Cleanup()
	reference, _ := h.ContainerReference()
	spec, _ := h.GetSpec() // the cgroup does not exist
	return metrics.DefaultContainerLabels(&v1.ContainerInfo{ContainerReference: reference, Spec: spec})
}

// The manager inspects containers in goroutines of its own, where a panic ends the process. The
// index after the last route selects the OCI specification.
func FuzzRuntimeResponse(f *testing.F) {
	conn, err := routeContainerd(testSettings.ContainerdHost, testSettings.ContainerdNamespace)
	if err != nil {
		f.Fatal(err)
	}
	defer conn.Close()
	runtimes := []string{"docker", "containerd"}
	for i, runtime := range runtimes {
		if labels := inspectContainer(runtime); labels["image"] != "web:1" {
			f.Fatalf("the valid responses of %s give the labels %v", runtime, labels)
		}
		for j, r := range routes {
			f.Add(uint8(i), uint8(j), []byte(r.Body))
		}
		f.Add(uint8(i), uint8(len(routes)), []byte(validSpec))
	}
	f.Fuzz(func(t *testing.T, runtime, route uint8, body []byte) {
		route %= uint8(len(routes) + 1)
		if int(route) == len(routes) {
			route, body = containerRoute, []byte(encodeContainer(string(body)))
		}
		servers.replace(routes[route].Pattern, body)
		defer servers.replace("", nil)
		fuzztest.CheckAllocation(t, len(body), func() { inspectContainer(fuzztest.Pick(runtimes, runtime)) })
	})
}
