package incident

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/golang/snappy"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/base/backoff"
)

// A Receiver is a program that stores samples.
type Receiver string

// The supported receivers.
const (
	Cortex     Receiver = "cortex"
	Prometheus Receiver = "prometheus"
)

// requestTimeout only ends a run whose receiver hangs. It also limits the start.
const requestTimeout = 2 * time.Minute

// cortexConfig needs the host and two ports. The default rate limit and timeout would add a second
// incident while a collector catches up.
const cortexConfig = `
target: distributor,ingester,querier
auth_enabled: false
server: {http_listen_address: %[1]s, http_listen_port: %[2]s, grpc_listen_address: %[1]s, grpc_listen_port: %[3]s, log_level: error}
distributor: {remote_timeout: 30s, ring: {kvstore: {store: inmemory}, instance_addr: %[1]s}}
ingester: {lifecycler: {address: %[1]s, min_ready_duration: 0s, ring: {kvstore: {store: inmemory}, replication_factor: 1}}}
querier: {store_gateway_addresses: "%[1]s:%[3]s", active_query_tracker_dir: ""}
blocks_storage: {backend: filesystem, filesystem: {dir: data/blocks}, tsdb: {dir: data/tsdb}, bucket_store: {sync_dir: data/sync}}
limits: {ingestion_rate: 100000000, ingestion_burst_size: 100000000}
`

// A process is a running receiver.
type process struct {
	cmd      *exec.Cmd
	writeURL url.URL
	queryURL string
	readyURL string
}

// startReceiver starts a receiver on empty storage, and waits until it is ready.
func startReceiver(ctx context.Context, cfg Config) (*process, error) {
	binary, err := filepath.Abs(cfg.Binary)
	if err != nil {
		return nil, err
	}

	p := &process{cmd: exec.Command(binary, "--config.file=config")}
	var config string
	if cfg.Receiver == Cortex {
		config = p.configureCortex(cfg, cfg.Addrs[0], cfg.Addrs[1])
	} else {
		p.configurePrometheus(cfg, cfg.Addrs[0])
	}

	if err := p.start(cfg.Dir, config); err != nil {
		return nil, err
	}
	if err := p.waitUntilReady(ctx); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

// blockRange makes the TSDB of both receivers reject samples that are older than its newest one by
// more than window.
const blockRange = 2 * window

func (p *process) configureCortex(cfg Config, addr, grpcAddr string) (config string) {
	p.writeURL = url.URL{Scheme: "http", Host: addr, Path: "/api/v1/push"}
	p.queryURL = "http://" + addr + "/prometheus/api/v1/query"
	p.readyURL = "http://" + addr + "/ready"

	switch cfg.Kind {
	case SeriesLimit:
		const generatedSeries = 10 // room for "up" and the like, whose number depends on the collector
		limit := cfg.Targets * (cfg.Series + generatedSeries)
		p.cmd.Args = append(p.cmd.Args, fmt.Sprintf("-ingester.max-series-per-user=%d", limit))
	case Outage:
		p.cmd.Args = append(p.cmd.Args, "-blocks-storage.tsdb.block-ranges-period="+blockRange.String())
	}

	host, port, _ := net.SplitHostPort(addr)
	_, grpcPort, _ := net.SplitHostPort(grpcAddr)
	return fmt.Sprintf(cortexConfig, host, port, grpcPort)
}

func (p *process) configurePrometheus(cfg Config, addr string) {
	p.writeURL = url.URL{Scheme: "http", Host: addr, Path: "/api/v1/write"}
	p.queryURL = "http://" + addr + "/api/v1/query"
	p.readyURL = "http://" + addr + "/-/ready"

	p.cmd.Args = append(p.cmd.Args, "--web.listen-address="+addr, "--web.enable-remote-write-receiver")
	if cfg.Kind == Outage {
		p.cmd.Args = append(p.cmd.Args, "--storage.tsdb.min-block-duration="+blockRange.String())
	}
}

func (p *process) start(dir, config string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "config"), []byte(config), 0o644); err != nil {
		return err
	}

	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()

	p.cmd.Dir = dir
	p.cmd.Stdout, p.cmd.Stderr = log, log
	return p.cmd.Start()
}

func (p *process) waitUntilReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	for {
		_, err := sendRequest(ctx, http.MethodGet, p.readyURL, nil)
		if err == nil {
			return nil
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// stop kills the receiver and deletes its samples.
func (p *process) stop() {
	p.cmd.Process.Kill()
	p.cmd.Wait()
	os.RemoveAll(filepath.Join(p.cmd.Dir, "data"))
}

func (p *process) write(ctx context.Context, request *prompb.WriteRequest) error {
	body, err := request.Marshal()
	if err != nil {
		return err
	}

	_, err = sendRequest(ctx, http.MethodPost, p.writeURL.String(), snappy.Encode(nil, body))
	return err
}

// findOldestUpdate returns the time of the newest sample of the watched series that lags most.
func (p *process) findOldestUpdate(ctx context.Context, watched int) (time.Time, error) {
	const newest = `last_over_time(healthy{watched="true"}[1d])`

	// The series of a scrape have the same value, so the response is small.
	var scrapes model.Vector
	if err := p.query(ctx, `count_values("served", `+newest+`)`, &scrapes); err != nil {
		return time.Time{}, err
	}

	oldest, found := math.Inf(1), 0
	for _, scrape := range scrapes {
		served, err := strconv.ParseFloat(string(scrape.Metric["served"]), 64)
		if err != nil {
			return time.Time{}, err
		}
		oldest = min(oldest, served)
		found += int(scrape.Value)
	}

	if found != watched {
		return time.Time{}, fmt.Errorf("the receiver has %d of %d watched series after the warm-up", found, watched)
	}
	return time.UnixMilli(int64(oldest)), nil
}

// countSamples returns the number of stored healthy samples that were served in a period.
func (p *process) countSamples(ctx context.Context, served period) (count int, err error) {
	var all model.Matrix
	if err := p.query(ctx, "healthy[1d]", &all); err != nil {
		return 0, err
	}

	for _, series := range all {
		for _, sample := range series.Values {
			if served.contains(int64(sample.Value)) {
				count++
			}
		}
	}
	return count, nil
}

func (p *process) query(ctx context.Context, expression string, result any) error {
	body, err := sendRequest(ctx, http.MethodGet, p.queryURL+"?query="+url.QueryEscape(expression), nil)
	if err != nil {
		return fmt.Errorf("query %s: %w", expression, err)
	}

	var response struct{ Data struct{ Result any } }
	response.Data.Result = result
	return json.Unmarshal(body, &response)
}

// sendRequest returns the body of a successful response.
func sendRequest(ctx context.Context, method, address string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept-Encoding", "identity") // compression would only cost CPU time

	client := http.Client{Timeout: requestTimeout}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("status %s: %s", resp.Status, text)
	}
	return text, err
}
