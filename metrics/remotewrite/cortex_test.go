//go:build linux

package remotewrite

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

var cortex = flag.String("cortex", "", "`path` of the Cortex binary, for tests against a real receiver")

const cortexConfig = `
target: distributor,ingester,querier
auth_enabled: true
server: {http_listen_address: 127.0.0.1, http_listen_port: HTTP, grpc_listen_address: 127.0.0.1, grpc_listen_port: GRPC, log_level: error}
distributor: {ring: {kvstore: {store: inmemory}, instance_addr: 127.0.0.1}}
ingester: {lifecycler: {address: 127.0.0.1, min_ready_duration: 0s, ring: {kvstore: {store: inmemory}, replication_factor: 1}}}
querier: {store_gateway_addresses: "127.0.0.1:1"}
blocks_storage: {backend: filesystem, filesystem: {dir: DIR/blocks}, tsdb: {dir: DIR/tsdb}, bucket_store: {sync_dir: DIR/sync}}
runtime_config: {file: DIR/limits.yaml, period: 1s}
`

// cortexLimits throttle one tenant, and allow another only two series.
const cortexLimits = `
overrides:
  throttled: {ingestion_rate: 0.001, ingestion_burst_size: 1}
  limited: {max_series_per_user: 2}
`

// pollUntil waits for at most two minutes until isDone returns true.
func pollUntil(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	timeout := time.After(2 * time.Minute)
	for tick := time.Tick(100 * time.Millisecond); !isDone(); {
		select {
		case <-tick:
		case <-timeout:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// replaceFile replaces a file atomically, because Cortex may read it at any time.
func replaceFile(t *testing.T, name, text string) {
	if err := os.WriteFile(name+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(name+".new", name); err != nil {
		t.Fatal(err)
	}
}

// startCortex runs Cortex in dir until the test ends, and returns its URL.
func startCortex(t *testing.T, dir string) string {
	port := strconv.Itoa(testnet.ReservePort(t))
	config := strings.NewReplacer("DIR", dir, "HTTP", port, "GRPC", strconv.Itoa(testnet.ReservePort(t))).Replace(cortexConfig)
	replaceFile(t, filepath.Join(dir, "cortex.yaml"), config)
	replaceFile(t, filepath.Join(dir, "limits.yaml"), cortexLimits)

	var log strings.Builder
	cmd := exec.Command(*cortex, "-config.file=cortex.yaml")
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

	base := "http://127.0.0.1:" + port
	pollUntil(t, "Cortex", func() bool {
		resp, err := http.Get(base + "/ready")
		if err != nil {
			return false
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	return base
}

// queryCortex returns the only value of an instant query of a tenant, or "" for an empty result.
func queryCortex(t *testing.T, base, tenant, query string) string {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, base+"/prometheus/api/v1/query?query="+url.QueryEscape(query), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set(telemetry.TenantHeader, tenant)

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	var body struct {
		Error string
		Data  struct{ Result []struct{ Value [2]any } }
	}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil || body.Error != "" {
		t.Fatalf("query %s: %s, %v, %s", query, resp.Status, err, body.Error)
	}

	if len(body.Data.Result) == 0 {
		return ""
	}
	return fmt.Sprint(body.Data.Result[0].Value[1])
}

// Cortex rejects samples that are out of order, so complete counts also prove the order.
func TestCortexSeparatesTenants(t *testing.T) {
	if *cortex == "" {
		t.Skip("runs in make long, or with -cortex PROGRAM")
	}
	dir := t.TempDir()
	base := startCortex(t, dir)
	defer http.DefaultClient.CloseIdleConnections()

	w, err := New(Config{Dir: t.TempDir(), Endpoints: []Endpoint{{
		URL:     base + "/api/v1/push",
		Headers: map[string]string{"X-Scope-OrgID": "static"},
		Queue:   Queue{Retry429: true, BatchDeadline: 200 * time.Millisecond, MaxBackoff: time.Second},
	}}})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(ctx) })
	defer running.Wait()
	defer cancel()

	const series, rounds = 5, 20
	g := &rig{Writer: w, t: t}
	start := int(time.Now().Add(-time.Minute).UnixMilli())
	for n := range rounds {
		g.appendRound(start+1000*n, series, "throttled", "limited", "a", "bb", "")
		if err := w.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}

	expect := func(tenant string, samples, value int) {
		t.Helper()
		pollUntil(t, "the samples of "+tenant, func() bool {
			return queryCortex(t, base, tenant, `sum(count_over_time(m{__tenant_id__=""}[1h]))`) == fmt.Sprint(samples)
		})
		if sum := queryCortex(t, base, tenant, "sum(sum_over_time(m[1h]))"); sum != fmt.Sprint(samples*value) {
			t.Errorf("the values of %s add up to %s; want %d", tenant, sum, samples*value)
		}
	}
	expect("a", series*rounds, 1)
	expect("bb", series*rounds, 2)
	expect("static", series*rounds, 0)
	expect("limited", 2*rounds, len("limited"))

	pollUntil(t, "the throttled tenant's queue", func() bool {
		for _, s := range w.Status()[0].Tenants {
			if s.Name == "throttled" {
				return s.Backlog == series*rounds && strings.Contains(s.Err, "429")
			}
		}
		return false
	})

	replaceFile(t, filepath.Join(dir, "limits.yaml"), "overrides: {}")
	expect("throttled", series*rounds, len("throttled"))
}
