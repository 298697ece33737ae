package platforms

import (
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"go.yaml.in/yaml/v2"
)

// decode converts the arguments in body to Prometheus' YAML.
func decode[A Arguments](body string) (string, error) {
	file, err := parser.ParseFile("test", []byte(body))
	if err != nil {
		return "", err
	}
	var a A
	if err := vm.New(file).Evaluate(vm.NewScope(nil), &a); err != nil {
		return "", err
	}
	c := Source(a)
	text, err := yaml.Marshal(c)
	return string(text), err
}

// checkSettings checks that the YAML for the arguments contains these lines.
func checkSettings[A Arguments](t *testing.T, body string, lines ...string) {
	t.Helper()
	got, err := decode[A](body)
	if err != nil {
		t.Error(err)
	}
	for _, line := range lines {
		if !strings.Contains("\n"+got, "\n"+line+"\n") {
			t.Errorf("%q is not in\n%s", line, got)
		}
	}
}

func TestArgumentsMapToPrometheusSettings(t *testing.T) {
	checkSettings[Consul](t, `
		server       = "consul:8500"
		services     = ["web"]
		tags         = ["prod"]
		node_meta    = {rack = "1"}
		allow_stale  = false
		bearer_token = "x"
		proxy_url    = "http://proxy:3128"`,
		"server: consul:8500", "services:\n- web", "tags:\n- prod", "node_meta:\n  rack: \"1\"", "allow_stale: false",
		"refresh_interval: 30s", "authorization:\n  type: Bearer\n  credentials: <secret>", "proxy_url: http://proxy:3128")
	checkSettings[Consul](t, "username = \"u\"\npassword = \"p\"", "basic_auth:\n  username: u\n  password: <secret>")
	checkSettings[DigitalOcean](t, `bearer_token = "x"`, "port: 80", "authorization:\n  type: Bearer\n  credentials: <secret>")
	checkSettings[Eureka](t, `server = "http://eureka:8080/eureka"`, "server: http://eureka:8080/eureka", "follow_redirects: true")
	checkSettings[GCE](t, "project = \"p\"\nzone = \"z\"\nrefresh_interval = \"90s\"", "project: p", "zone: z", "refresh_interval: 1m30s", "tag_separator: ','")
	checkSettings[Hetzner](t, `role = "robot"`, "role: robot", "port: 80")
	checkSettings[IONOS](t, `datacenter_id = "d"`, "datacenter_id: d")
	checkSettings[Kuma](t, `server = "http://kuma:5676"`, "fetch_timeout: 2m", "server: http://kuma:5676")
	checkSettings[Linode](t, `region = "us-east"`, "region: us-east", "tag_separator: ','")
	checkSettings[Marathon](t, "servers = [\"http://a\", \"http://b\"]\nauth_token = \"x\"", "servers:\n- http://a\n- http://b", "auth_token: <secret>")
	checkSettings[Nerve](t, "servers = [\"zk\"]\npaths = [\"/nerve\"]", "servers:\n- zk", "paths:\n- /nerve", "timeout: 10s")
	checkSettings[Nomad](t, ``, "server: http://localhost:4646", "namespace: default", "region: global", "allow_stale: true")
	checkSettings[OpenStack](t, "role = \"instance\"\nregion = \"r\"\npassword = \"x\"\nall_tenants = true\ntls_config {\n insecure_skip_verify = true\n}",
		"role: instance", "password: <secret>", "all_tenants: true", "tls_config:\n  insecure_skip_verify: true", "availability: public")
	checkSettings[OVHCloud](t, "application_key = \"k\"\napplication_secret = \"s\"\nconsumer_key = \"c\"\nservice = \"vps\"",
		"application_key: k", "application_secret: <secret>", "consumer_key: <secret>", "service: vps")
	checkSettings[PuppetDB](t, "url = \"https://puppet\"\nquery = \"resources { }\"\ninclude_parameters = true", "url: https://puppet", "include_parameters: true")
	checkSettings[Scaleway](t, "project_id = \"8feda53f-15f0-447f-badf-ccb2dad6f69e\"\nrole = \"baremetal\"\naccess_key = \"SCWXXXXXXXXXXXXXXXXX\"\nsecret_key = \"6d6579e5-a5b9-49fc-a35f-b4feb9b87301\"\ntags_filter = [\"web\"]",
		"role: baremetal", "zone: fr-par-1", "tags_filter:\n- web", "secret_key: <secret>")
	checkSettings[Serverset](t, "servers = [\"zk\"]\npaths = [\"/s\"]", "paths:\n- /s")
	checkSettings[Swarm](t, "host = \"unix:///var/run/docker.sock\"\nrole = \"tasks\"\nfilter {\n name = \"label\"\n values = [\"a\", \"b\"]\n}",
		"role: tasks", "filters:\n- name: label\n  values:\n  - a\n  - b")
	checkSettings[Triton](t, "account = \"a\"\ndns_suffix = \"d\"\nendpoint = \"e\"\ngroups = [\"g\"]", "role: container", "port: 9163", "version: 1", "groups:\n- g")
	checkSettings[Uyuni](t, "server = \"https://uyuni\"\nusername = \"u\"\npassword = \"p\"", "entitlement: monitoring_entitled", "separator: ','", "password: <secret>")
}

func TestAzureNeedsOneWayToAuthenticate(t *testing.T) {
	checkSettings[Azure](t, "subscription_id = \"s\"\noauth {\n client_id = \"c\"\n tenant_id = \"t\"\n client_secret = \"x\"\n}",
		"authentication_method: OAuth", "client_id: c", "tenant_id: t", "client_secret: <secret>", "refresh_interval: 5m")
	checkSettings[Azure](t, "subscription_id = \"s\"\nresource_group = \"g\"\nmanaged_identity {\n client_id = \"c\"\n}",
		"authentication_method: ManagedIdentity", "client_id: c", "resource_group: g")
	checkSettings[Azure](t, "subscription_id = \"s\"\nworkload_identity { }", "authentication_method: WorkloadIdentity")
	for _, ways := range []string{"", "sdk_auth { }\nworkload_identity { }"} {
		if _, err := decode[Azure]("subscription_id = \"s\"\n" + ways); err == nil || !strings.Contains(err.Error(), "set one of the blocks oauth") {
			t.Errorf("%q: got %v", ways, err)
		}
	}
}

// Prometheus' own errors are reported when the configuration is loaded.
func TestInvalidArgumentsAreRejected(t *testing.T) {
	checkError := func(_ string, err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
	got, err := decode[Consul](`server = ""`)
	checkError(got, err, "requires a server address")
	got, err = decode[Hetzner](`role = "x"`)
	checkError(got, err, `unknown role "x"`)
	got, err = decode[Consul]("bearer_token = \"a\"\nbearer_token_file = \"b\"")
	checkError(got, err, "at most one of")
	got, err = decode[Consul]("username = \"a\"\nbearer_token = \"b\"")
	checkError(got, err, "at most one of")
	got, err = decode[Eureka](`server = "eureka"`)
	checkError(got, err, "invalid eureka server URL")
	got, err = decode[Consul](`refresh_interval = "0s"`)
	checkError(got, err, "refresh_interval must be greater than 0")
	got, err = decode[EC2](`refresh_interval = "0s"`)
	checkError(got, err, "refresh_interval must be greater than 0")
	got, err = decode[Uyuni]("server = \"https://u\"\nusername = \"u\"\npassword = \"p\"\nproxy_url = \"http://x\"\nproxy_from_environment = true")
	checkError(got, err, "at most one of proxy_from_environment and proxy_url")
}
