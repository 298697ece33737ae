package cadvisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	containers "github.com/containerd/containerd/api/services/containers/v1"
	tasks "github.com/containerd/containerd/api/services/tasks/v1"
	version "github.com/containerd/containerd/api/services/version/v1"
	"github.com/google/cadvisor/lib/container/containerd"
	"github.com/google/cadvisor/lib/container/containerd/namespaces"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/divvy-collector/divvy/base/supervise"
)

// cAdvisor has one containerd client per process, which keeps the address, the namespace and the
// error of its first use. The factories of Docker and containerd both need it, use different
// namespaces, and register in random order. So this file creates the client before they do, and
// sends its requests through a connection that each Run replaces.

const (
	containerdTimeout  = 10 * time.Second // of one request; cAdvisor sends some without a deadline
	maxContainerdBytes = 16 << 20         // of a response, as in cAdvisor
)

// A containerdTarget is a connection and the default namespace of its requests.
type containerdTarget struct {
	conn      *grpc.ClientConn
	namespace string
}

// A containerdRouter sends requests to its current target.
type containerdRouter struct {
	target atomic.Pointer[containerdTarget]
}

var router containerdRouter

func (r *containerdRouter) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	target := r.target.Load()
	if _, ok := namespaces.Namespace(ctx); !ok {
		ctx = namespaces.WithNamespace(ctx, target.namespace)
	}
	ctx, cancel := context.WithTimeout(ctx, containerdTimeout)
	defer cancel()
	return target.conn.Invoke(ctx, method, request, response, options...)
}

func (r *containerdRouter) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return r.target.Load().conn.NewStream(ctx, desc, method, options...)
}

// routeContainerd directs cAdvisor's client to a socket, which need not exist yet. The caller
// closes the connection.
func routeContainerd(socket, namespace string) (*grpc.ClientConn, error) {
	if err := installRouter(); err != nil {
		return nil, fmt.Errorf("create containerd client: %w", err)
	}

	retry := backoff.DefaultConfig
	retry.BaseDelay = 100 * time.Millisecond
	retry.MaxDelay = 3 * time.Second
	conn, err := grpc.NewClient("passthrough:///localhost",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: containerdTimeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxContainerdBytes)),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(socket, "unix://"))
		}))
	if err != nil {
		return nil, fmt.Errorf("create containerd client: %w", err)
	}

	router.target.Store(&containerdTarget{conn, namespace})
	return conn, nil
}

// installRouter creates cAdvisor's client and replaces its services, which are not exported.
var installRouter = sync.OnceValue(func() error {
	client, err := createContainerdClient()
	if err != nil {
		return err
	}
	temporary := exposeField(exposeField(client, "versionService").Interface(), "cc").Interface().(*grpc.ClientConn)
	defer temporary.Close()
	for name, service := range map[string]any{
		"containerService": containers.NewContainersClient(&router),
		"taskService":      tasks.NewTasksClient(&router),
		"versionService":   version.NewVersionClient(&router),
	} {
		exposeField(client, name).Set(reflect.ValueOf(service))
	}
	return nil
})

// createContainerdClient creates cAdvisor's client against a temporary server without services,
// because the constructor fails unless it can connect.
func createContainerdClient() (containerd.ContainerdClient, error) {
	var errs []error
	for _, parent := range []string{os.TempDir(), "/dev/shm", "/run"} { // the root may be read-only
		dir, err := os.MkdirTemp(parent, "divvy")
		if err != nil {
			errs = append(errs, err)
			continue
		}
		defer os.RemoveAll(dir)

		socket, err := net.Listen("unix", filepath.Join(dir, "s"))
		if err != nil {
			errs = append(errs, err)
			continue
		}

		server := grpc.NewServer()
		var serving supervise.Parallel
		serving.Go(func() { _ = server.Serve(socket) })
		defer serving.Wait()
		defer server.Stop()

		return containerd.Client(socket.Addr().String(), "")
	}
	return nil, errors.Join(errs...)
}
