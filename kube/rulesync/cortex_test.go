//go:build linux

package rulesync

import (
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

var cortex = flag.String("cortex", "", "`path` of the Cortex binary, for tests against a real ruler and Alertmanager")

// startCortex runs a real ruler and Alertmanager until the test ends, and returns their URL.
func startCortex(t *testing.T) string {
	if *cortex == "" {
		t.Skip("runs in make long, or with -cortex PROGRAM")
	}
	dir := t.TempDir()
	ports := []string{strconv.Itoa(testnet.ReservePort(t)), strconv.Itoa(testnet.ReservePort(t))}
	text := strings.NewReplacer("DIR", dir, "HTTP", ports[0], "GRPC", ports[1]).Replace(cortexConfig)
	file := filepath.Join(dir, "cortex.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd := exec.Command(*cortex, "-config.file="+file)
	cmd.Dir = dir
	cmd.Stdout = &log
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	url := "http://127.0.0.1:" + ports[0]
	await(t, "Cortex is ready", func() bool {
		resp, err := http.Get(url + "/ready")
		if err != nil {
			return false
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	return url
}

const cortexConfig = `
target: ruler,alertmanager
auth_enabled: true
server: {http_listen_address: 127.0.0.1, http_listen_port: HTTP, grpc_listen_address: 127.0.0.1, grpc_listen_port: GRPC, log_level: warn}
distributor: {ring: {kvstore: {store: inmemory}, instance_addr: 127.0.0.1}}
ingester: {lifecycler: {address: 127.0.0.1, ring: {kvstore: {store: inmemory}, replication_factor: 1}}}
querier: {store_gateway_addresses: "127.0.0.1:1"}
blocks_storage: {backend: filesystem, filesystem: {dir: DIR/blocks}, tsdb: {dir: DIR/tsdb}, bucket_store: {sync_dir: DIR/sync}}
ruler: {enable_api: true, rule_path: DIR/rules, ring: {kvstore: {store: inmemory}, instance_addr: 127.0.0.1}}
ruler_storage: {backend: filesystem, filesystem: {dir: DIR/ruler}}
alertmanager: {enable_api: true, data_dir: DIR/alerts, external_url: "http://127.0.0.1:HTTP/alertmanager", cluster: {listen_address: ""}}
alertmanager_storage: {backend: filesystem, filesystem: {dir: DIR/alertmanager}}
`

// A real ruler accepts the valid groups, which are written once, and rejects only the invalid one.
func TestCortexAcceptsRules(t *testing.T) {
	url := startCortex(t) + "/api/v1/rules"
	s := newRulerFixture(t)
	for n := range 30 {
		s.addObject(n, "sum by (job) (\n  rate(up[5m])  # why\n) > 1")
	}
	s.addObject(7, `{a="b"} |= "x"`) // LogQL
	ruler := Ruler{URL: url, Tenant: "shop", Client: http.DefaultClient}
	w := s.start(func(c *Config) { c.Ruler = ruler })
	groups := func() int {
		have, err := ruler.listGroups(t.Context())
		if err != nil { // Cortex fails to list a group that is being deleted
			return -1
		}
		return len(have)
	}
	await(t, "29 groups", func() bool { return groups() == 29 })
	await(t, "an error", func() bool {
		for _, o := range w.Status().Objects {
			if o.Name == "o7" {
				return strings.Contains(o.Err, "rule_selector")
			}
		}
		return false
	})
	have, err := ruler.listGroups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	fresh := newSyncState() // a new owner has no state, and must not rewrite the groups
	objects := []Group{}
	for p, text := range have {
		objects = append(objects, Group{Place: p, Text: text})
	}
	if changes, _ := fresh.planChanges(Settings{Prefix: "alloy", Separator: "/"}, desiredState{groups: objects}, have, time.Now()); len(changes) > 0 {
		t.Errorf("%d changes", len(changes))
	}
	for n := range 30 {
		s.api.Delete("prometheusrules", "shop", fmt.Sprint("o", n))
	}
	await(t, "no groups", func() bool { return groups() == 0 })
}

// A real ruler stores the rules under templated names, and the old names are deleted.
func TestCortexAcceptsTemplatedNamespaces(t *testing.T) {
	url := startCortex(t) + "/api/v1/rules"
	s := newRulerFixture(t)
	for n := range 10 {
		s.addObject(n, "up == 0")
	}
	ruler := Ruler{URL: url, Tenant: "shop", Client: http.DefaultClient}
	for text, prefix := range map[string]string{"": "alloy/shop/o", "{{ .Namespace }}/{{ .Name }}": "shop/o", "{{ .Namespace }}": "shop-"} {
		_, stop := s.run(func(c *Config) { c.Ruler, c.Settings = ruler, templateSettings(t, "alloy", text) })
		await(t, prefix, func() bool {
			have, err := ruler.listGroups(t.Context())
			for p := range have {
				if !strings.HasPrefix(p.Namespace, prefix) {
					return false
				}
			}
			return err == nil && len(have) == 10
		})
		stop()
	}
}

// A real Alertmanager accepts the configuration, and a rejected object does not affect the others.
func TestCortexAcceptsAlertRoutes(t *testing.T) {
	s := newAlertFixture(t)
	s.url = startCortex(t) + "/api/v1/alerts"
	s.addSecret("one", "http://one.example/")
	for n := range 5 {
		s.addObject(fmt.Sprint("o", n), "one")
	}
	server := Alertmanager{URL: s.url, Tenant: "shop", Client: http.DefaultClient}
	a := s.startWith(AlertsConfig{Base: Base{Config: baseConfig, Strategy: "OnNamespace"}, Server: server, Log: slog.New(slog.DiscardHandler)})
	has := func(text string) bool {
		d, err := server.readConfig(t.Context())
		if err != nil {
			t.Error(err)
		}
		return strings.Contains(d.Config, text)
	}
	await(t, "five routes", func() bool { return has("shop/o0/hook") && has("shop/o4/hook") && a.Status().Err == "" })
	s.addSpec("files", `{route: {receiver: hook}, receivers: [{name: hook, webhookConfigs: [{url: "http://x/", httpConfig: {tlsConfig: {ca: {secret: {name: one, key: url}}}}}]}]}`)
	await(t, "a rejection", func() bool { return errorOf(a, "files") != "" })
	if has("shop/files/") || !has("shop/o4/hook") {
		t.Error("the rejected object was stored, or a valid one was removed")
	}
	t.Log(errorOf(a, "files"))
}
