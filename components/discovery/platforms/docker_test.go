package platforms

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/dockerfake"
)

func TestContainersBecomeTargets(t *testing.T) {
	d := dockerfake.Start(t)
	d.Create("web", false, map[string]string{"com.docker.compose.service": "shop"})
	d.Run("web")
	r := componenttest.Start(t, newDiscoveryDocker, fmt.Sprintf("host = %q\nport = 8080", d.Host), nil)
	x := componenttest.AwaitExport(r, func(x adapter.TargetsExport) bool { return len(x.Targets) == 1 })
	want := `{__address__="172.17.0.2:8080", __meta_docker_container_id="web", ` +
		`__meta_docker_container_label_com_docker_compose_service="shop", __meta_docker_container_name="/web", ` +
		`__meta_docker_container_network_mode="bridge", __meta_docker_network_id="n1", __meta_docker_network_ingress="false", ` +
		`__meta_docker_network_internal="false", __meta_docker_network_ip="172.17.0.2", __meta_docker_network_name="bridge", ` +
		`__meta_docker_network_scope="local"}`
	if got := x.Targets[0].Target.String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	componenttest.AwaitHealth(r, component.Healthy, "discovery works")
}

func TestMissingDockerDaemonIsUnhealthy(t *testing.T) {
	host := "unix://" + t.TempDir() + "/none.sock"
	r := componenttest.Start(t, func(env component.Env, a dockerSDArguments) (component.Instance[dockerSDArguments], error) {
		env.Log = slog.New(slog.NewTextHandler(io.Discard, nil)) // problems are collected from the log
		return newDiscoveryDocker(env, a)
	}, fmt.Sprintf("host = %q", host), nil)
	componenttest.AwaitHealth(r, component.Unhealthy, "check if the path is correct and if the daemon is running")
}

func TestArgumentsOfDockerAreChecked(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		if err := componenttest.Evaluate(t, body, &dockerSDArguments{}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", body, err, want)
		}
	}
	f(`host = "/var/run/docker.sock"`, "must begin with unix://")
	f("host = \"tcp://localhost:2375\"\nport = 0", "port must be from 1 to 65535")
	f("host = \"tcp://localhost:2375\"\nrefresh_interval = \"0s\"", "refresh_interval must be greater than 0")
}
