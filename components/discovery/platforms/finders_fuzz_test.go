package platforms

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/moby"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/discovery/sdguard"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A fuzzedRegistry is a discoverer and its server.
type fuzzedRegistry struct {
	server     *fuzztest.Server
	discoverer sd.Discoverer
	failures   failureLog
	groups     []*targetgroup.Group // of the last successful refresh

	cache      responseCache // nil: none
	hasNoProxy bool          // the client connects directly to the URLs in responses
}

// A failureLog is the output of a logger. Discoverers report a failed refresh only there.
type failureLog chan string

func (l failureLog) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

// startRegistry returns a registry for arguments in which URL and HOST stand for the server.
func startRegistry[A Arguments](f testing.TB, arguments string, routes ...fuzztest.Route) *fuzzedRegistry {
	server := fuzztest.StartServer(f, routes...)
	return newRegistry(f, server, parseConfig[A](f, server, arguments))
}

func parseConfig[A Arguments](f testing.TB, server *fuzztest.Server, arguments string) sd.Config {
	text := strings.NewReplacer("URL", server.URL, "HOST", strings.TrimPrefix(server.URL, "http://"), "; ", "\n").Replace(arguments)
	file, err := parser.ParseFile("test", []byte(text))
	if err != nil {
		f.Fatal(err)
	}
	var a A
	if err := vm.New(file).Evaluate(vm.NewScope(nil), &a); err != nil {
		f.Fatal(err)
	}
	return Source(a)
}

// newRegistry returns a registry that has found targets in the valid responses.
func newRegistry(f testing.TB, server *fuzztest.Server, config sd.Config) *fuzzedRegistry {
	r := buildRegistry(f, server, config)
	if targets, failure := r.refresh(f); targets == 0 {
		f.Fatalf("%s finds no targets in the valid responses: %s", config.Name(), failure)
	}
	return r
}

func buildRegistry(f testing.TB, server *fuzztest.Server, config sd.Config) *fuzzedRegistry {
	r, registry := &fuzzedRegistry{server: server, failures: make(failureLog, 1)}, prometheus.NewRegistry()
	var err error
	r.discoverer, err = config.NewDiscoverer(sd.DiscovererOptions{
		Logger:  slog.New(slog.NewTextHandler(r.failures, &slog.HandlerOptions{Level: slog.LevelError})),
		Metrics: config.NewDiscovererMetrics(registry, sd.NewRefreshMetrics(registry)),
	})
	if err != nil {
		f.Fatal(err)
	}
	sdguard.InstallForClouds(r.discoverer) // as discovery.Provider does
	sdguard.InstallForConsul(r.discoverer)
	sdguard.InstallForDocker(r.discoverer, slog.New(slog.DiscardHandler))
	return r
}

// refresh runs the discoverer until its first result or failure. A panic of Run is a failure,
// because divvy starts that goroutine and restarts the component: the discoverers of Docker and
// Nomad panic on null. A panic in a goroutine of the library ends the process, and the test.
func (r *fuzzedRegistry) refresh(t testing.TB) (targets int, failure string) {
	ctx, cancel := context.WithCancel(context.Background())
	updates, done := make(chan []*targetgroup.Group), make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if why := recover(); why != nil {
				fmt.Fprint(r.failures, why)
			}
		}()
		r.discoverer.Run(ctx, updates)
	}()
	select {
	case r.groups = <-updates:
		for _, g := range r.groups {
			if g != nil {
				targets += len(g.Targets)
			}
		}
	case failure = <-r.failures:
	case <-time.After(30 * time.Second):
		t.Error("the refresh has neither a result nor an error")
	}
	cancel()
	<-done
	select {
	case <-r.failures:
	default:
	}
	return targets, failure
}

func newRoute(pattern, body string) fuzztest.Route {
	return fuzztest.Route{Pattern: pattern, Body: body}
}

func startDockerRegistries(f testing.TB) []*fuzzedRegistry {
	const ports = `"Ports":[{"Protocol":"tcp","TargetPort":80,"PublishedPort":8080,"PublishMode":"ingress"}]`
	networks := newRoute("/networks", `[{"Id":"n","Name":"net","Scope":"swarm","Labels":{"a":"b"}}]`)
	nodes := newRoute("/nodes", `[{"ID":"o","Spec":{"Role":"manager","Labels":{"a":"b"}},"Status":{"Addr":"10.0.0.1"},"ManagerStatus":{"Leader":true}}]`)
	services := newRoute("/services", `[{"ID":"s","Spec":{"Name":"web","Mode":{"Replicated":{}},"TaskTemplate":{"ContainerSpec":{"Image":"i"}}},
		"UpdateStatus":{"State":"completed"},"Endpoint":{`+ports+`,"VirtualIPs":[{"NetworkID":"n","Addr":"10.0.0.2/24"}]}}]`)
	tasks := newRoute("/tasks", `[{"ID":"t","ServiceID":"s","NodeID":"o","Spec":{"ContainerSpec":{"Labels":{"a":"b"}}},
		"Status":{"ContainerStatus":{"ContainerID":"c"},"PortStatus":{`+ports+`}},"NetworksAttachments":[{"Network":{"ID":"n"},"Addresses":["10.0.0.3/24"]}]}]`)
	containers := newRoute("/containers/json", `[{"Id":"c","Names":["/web"],"Labels":{"a":"b"},"HostConfig":{"NetworkMode":"net"},
		"Ports":[{"PrivatePort":80,"PublicPort":8080,"Type":"tcp"}],"NetworkSettings":{"Networks":{"net":{"NetworkID":"n","IPAddress":"10.0.0.4"}}}},
		{"Id":"d","Names":["/side"],"HostConfig":{"NetworkMode":"container:c"},"NetworkSettings":{"Networks":{}}}]`)
	ping := newRoute("/_ping", "OK")
	daemon, docker := fuzztest.StartServer(f, containers, networks, ping), moby.DefaultDockerSDConfig
	docker.Host = daemon.URL
	return []*fuzzedRegistry{
		newRegistry(f, daemon, &docker),
		startRegistry[Swarm](f, `host = "URL"; role = "nodes"`, nodes, ping),
		startRegistry[Swarm](f, `host = "URL"; role = "services"`, services, networks, ping),
		startRegistry[Swarm](f, `host = "URL"; role = "tasks"`, tasks, services, nodes, networks, ping),
	}
}

func startUyuniRegistry(f *testing.F) *fuzzedRegistry {
	method := func(name, value string) fuzztest.Route {
		return newRoute(name, "<methodResponse><params><param><value>"+value+"</value></param></params></methodResponse>")
	}
	list := func(pairs ...string) string {
		var members string
		for i := 0; i < len(pairs); i += 2 {
			members += fmt.Sprintf("<member><name>%s</name><value>%s</value></member>", pairs[i], pairs[i+1])
		}
		return "<array><data><value><struct>" + members + "</struct></value></data></array>"
	}
	const one, text = "<i4>1</i4>", "<string>a</string>"
	return startRegistry[Uyuni](f, `server = "URL"; username = "u"; password = "p"`,
		method("listSystemGroups", list("id", one, "system_groups", list("id", one, "name", text))),
		method("listEndpoints", list("system_id", one, "endpoint_name", text, "port", one, "tls_enabled", "<boolean>1</boolean>")),
		method("getNetwork", list("system_id", one, "hostname", text, "primary_fqdn", text)),
		method("auth.login", text))
}

// The first argument of an input selects the registry, so a new one belongs at the end of the list.
func FuzzRegistryResponse(f *testing.F) {
	const service = `{"ID":"w","Service":"web","Address":"10.0.0.1","Port":80,"Tags":["a"],"Meta":{"a":"b"},"TaggedAddresses":{"lan":{"Address":"a","Port":1}}}`
	registries := append(startDockerRegistries(f),
		startRegistry[Consul](f, `server = "HOST"; datacenter = "dc"; services = ["web"]`,
			newRoute("/health/service/", `[{"Node":{"Node":"n","Address":"10.0.0.1","Meta":{"a":"b"}},"Service":`+service+`,"Checks":[{"Status":"passing"}]}]`)),
		startRegistry[ConsulAgent](f, `server = "HOST"`,
			newRoute("/health/", `[{"AggregatedStatus":"passing","Service":`+service+`}]`), newRoute("/services", `{"w":`+service+`}`),
			newRoute("/self", `{"Config":{"Datacenter":"dc"},"Member":{"Addr":"10.0.0.1"}}`)),
		startRegistry[Eureka](f, `server = "URL"`, newRoute("/apps", `<applications><application><name>web</name><instance><hostName>h</hostName>
			<port enabled="true">80</port><securePort enabled="false">443</securePort><metadata><a>b</a></metadata>
			<dataCenterInfo><name>n</name><metadata><a>b</a></metadata></dataCenterInfo></instance></application></applications>`)),
		startRegistry[Kuma](f, `server = "URL"; refresh_interval = "1ms"`, newRoute("/v3/", `{"versionInfo":"1","typeUrl":"type.googleapis.com/kuma.observability.v1.MonitoringAssignment",
			"resources":[{"@type":"type.googleapis.com/kuma.observability.v1.MonitoringAssignment","mesh":"m","targets":[{"address":"a:1","labels":{"a":"b"}}]}]}`)),
		startRegistry[Marathon](f, `servers = ["URL"]`, newRoute("/v2/apps", `{"apps":[{"id":"web","labels":{"a":"b"},"networks":[{"mode":"container"}],
			"container":{"docker":{"image":"i"},"portMappings":[{"containerPort":80,"labels":{"a":"b"}}]},"portDefinitions":[{"port":1}],
			"tasks":[{"id":"t","host":"h","ports":[1,2],"ipAddresses":[{"ipAddress":"10.0.0.1"}]}]}]}`)),
		startRegistry[Nomad](f, `server = "URL"`, newRoute("/v1/services", `[{"Namespace":"default","Services":[{"ServiceName":"web","Tags":["a"]}]}]`),
			newRoute("/v1/service/", `[{"ID":"w","ServiceName":"web","Address":"10.0.0.1","Port":80,"Tags":["a"]}]`)),
		startRegistry[PuppetDB](f, `url = "URL"; query = "resources { }"; include_parameters = true`,
			newRoute("/pdb/", `[{"certname":"h","type":"t","tags":["a"],"parameters":{"a":"b","c":[1,true,"d"],"e":{"f":1.5}}}]`)),
		startUyuniRegistry(f),
	)
	for i, r := range registries {
		for j, route := range r.server.Routes {
			f.Add(uint8(i), uint8(j), []byte(route.Body))
		}
	}
	f.Fuzz(func(t *testing.T, registry, route uint8, body []byte) {
		r := fuzztest.Pick(registries, registry)
		defer r.server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() { r.refresh(t) })
	})
}

func TestNullInstanceOfConsulIsLoggedAsAnError(t *testing.T) {
	server := fuzztest.StartServer(t, newRoute("/health/service/", "[null]"))
	var a Consul
	a.SetToDefault()
	a.Server = strings.TrimPrefix(server.URL, "http://")
	a.Datacenter = "dc"
	a.Services = []string{"web"}
	failures := make(failureLog, 1)
	p, err := discovery.New(discovery.Config{
		Source: Source(a), Registry: prometheus.NewRegistry(), Publish: func([]telemetry.Target) {},
		Log: slog.New(slog.NewTextHandler(failures, &slog.HandlerOptions{Level: slog.LevelError})),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { p.Run(ctx) })
	select {
	case line := <-failures:
		if !strings.Contains(line, "instance 1 has no node") {
			t.Errorf("got the log line %s", line)
		}
	case <-ctx.Done():
		t.Error("no error is logged")
	}
}
