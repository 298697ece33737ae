package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The listen address of the collector under test, and the path that it writes to.
const (
	collectorAddr = "127.0.0.1:12399"
	writePath     = "/api/v1/write"
)

// A collector is one of the programs that are compared.
type collector struct {
	name       string
	binary     string
	source     string // package to build; empty for a prebuilt binary
	dir        string // directory to build in
	cgo        bool   // use cgo if there is a C compiler, as its releases do
	config     string // configuration template, executed with a templateData
	quickstart string // template for the quickstart
	logs       string // template for logs; empty if unsupported or configured by flags alone
	otlp       string // template for OTLP; empty if unsupported
	otlpWrite  string // template for OTLP to remote write; empty if unsupported
	otlpURL    string // URL that receives data points with otlpWrite
	args       func(config, storage string, s scenario) []string
	env        []string      // added to the runner's environment
	startDelay time.Duration // maximum delay before scraping starts; extends the warm-up
	buildID    string        // hash of the binary; set by buildCollectors
	node       string        // name in a cluster; set for each run
	subdir     string        // separates the files of concurrent runs; set for each run
}

// buildCollectors returns the collectors that can be run. Divvy and the testbed are always rebuilt;
// the peers, which take minutes, are built once. A peer that cannot be built is reported and
// skipped.
func buildCollectors(ctx context.Context, p plan) ([]collector, error) {
	if err := os.MkdirAll(p.cache, 0o755); err != nil {
		return nil, err
	}
	if err := compileBinary(ctx, collector{dir: p.root, binary: p.cache + "/testbed", source: "./testkit/testbed/cmd/testbed"}); err != nil {
		return nil, err
	}
	var list []collector
	for _, c := range listCollectors(p) {
		if !slices.ContainsFunc(p.scenarios, func(s scenario) bool { return p.shouldMeasure(s, c) }) {
			continue
		}
		err := ensureBinary(ctx, c)
		if err == nil {
			c.buildID, err = computeBuildID(c.binary)
		}
		switch {
		case err == nil:
			list = append(list, c)
		case c.name == "divvy":
			return nil, err
		default:
			fmt.Printf("%s is left out: %v\n", c.name, err)
		}
	}
	if len(list) == 0 {
		return nil, errors.New("there is no collector to measure")
	}
	return list, nil
}

// ensureBinary builds the binary of c if necessary.
func ensureBinary(ctx context.Context, c collector) error {
	switch {
	case c.name == "divvy", c.name == "divvy-slim", c.name == withoutAggregation:
		return compileBinary(ctx, c)
	case fileSize(c.binary) > 0:
		return nil
	case c.source == "":
		return fmt.Errorf("find the binary of %s: there is none at %q", c.name, c.binary)
	default:
		return compileBinary(ctx, c)
	}
}

// shouldMeasure reports whether c is measured in s. The default is divvy, the scenario's peers, and
// the binaries that flags name.
func (p plan) shouldMeasure(s scenario, c collector) bool {
	if !c.supportsScenario(s) {
		return false
	}
	switch p.only {
	case "":
		isNamed := c.name == "divvy-before" || (c.name == "alloy" && p.alloy != "")
		return c.name == "divvy" || isNamed || c.name == s.peer || c.name == s.secondPeer
	case "all":
		return true
	default:
		return slices.Contains(strings.Split(p.only, ","), c.name)
	}
}

// compileBinary builds c like its release, but without VCS stamping, which would change the build
// ID with every commit.
func compileBinary(ctx context.Context, c collector) error {
	binary, err := filepath.Abs(c.binary)
	if err != nil {
		return err
	}
	cgo := "CGO_ENABLED=0"
	if _, missing := exec.LookPath("cc"); c.cgo && missing == nil {
		cgo = "CGO_ENABLED=1"
	}
	fmt.Println("build", c.source, cgo)
	cmd := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", binary, c.source)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), cgo)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", c.source, err, out)
	}
	return nil
}

// listCollectors returns all collectors, configured for the same work: remote write with snappy,
// timestamps honoured, staleness markers on, no metadata (which divvy forwards only with
// honor_metadata), and requests of the same size.
//
// Other settings have their defaults, unless a documented one makes a peer more efficient: vmagent
// drops the labels that only its pages show, and Alloy's relabelling cache holds all series.
// vmagent-tuned follows vmagent's documentation for minimal CPU use, with staleness markers left
// on.
//
// Prometheus and Alloy, which scrapes with Prometheus' code, delay discovered targets twice by up
// to 5 s.
func listCollectors(p plan) []collector {
	peers := filepath.Join(p.root, "bench", "peers")
	vmagent := collector{
		name:   "vmagent",
		binary: filepath.Join(p.cache, "vmagent"), dir: peers,
		source: "github.com/VictoriaMetrics/VictoriaMetrics/app/vmagent", cgo: true,
		config: promConfig, quickstart: promQuickstart, args: vmagentArgs,
		otlpWrite: "scrape_configs: []\n", otlpURL: "http://" + collectorAddr + "/opentelemetry/v1/metrics",
	}
	tuned := vmagent
	tuned.name, tuned.args = "vmagent-tuned", vmagentTunedArgs
	tuned.env = []string{"GOGC=100", "GOMAXPROCS=1"}
	list := []collector{{
		name:   "divvy",
		binary: filepath.Join(p.cache, "divvy"), source: "./cmd/divvy", dir: p.root,
		config: alloyConfig, quickstart: alloyQuickstart, logs: lokiConfig, otlp: otlpConfig, args: divvyArgs,
		otlpWrite: otlpWriteConfig, otlpURL: "http://" + otlpIn + "/v1/metrics",
	}, vmagent, tuned, {
		name:   "prometheus",
		binary: filepath.Join(p.cache, "prometheus"), dir: filepath.Join(p.root, "e2e", "prometheus"),
		source: "github.com/prometheus/prometheus/cmd/prometheus",
		config: promConfig + promWrite, quickstart: promQuickstart + promWrite, args: prometheusArgs,
		otlpWrite: promWrite, otlpURL: "http://" + collectorAddr + "/api/v1/otlp/v1/metrics",
		startDelay: 10 * time.Second,
	}, {
		name: "alloy", binary: p.alloy,
		config: alloyConfig, quickstart: alloyQuickstart, logs: lokiConfig, otlp: otlpConfig, args: alloyArgs,
		otlpWrite: otlpWriteConfig, otlpURL: "http://" + otlpIn + "/v1/metrics",
		startDelay: 10 * time.Second,
	}, {
		name:   "vlagent",
		binary: filepath.Join(p.cache, "vlagent"), dir: filepath.Join(peers, "logs"),
		source: "github.com/VictoriaMetrics/VictoriaLogs/app/vlagent", cgo: true,
		args: vlagentArgs,
	}, {
		name:   "otelcol",
		binary: filepath.Join(p.cache, "otelcol"), dir: filepath.Join(peers, "otel"), source: ".",
		otlp: collectorConfig, args: func(config, _ string, _ scenario) []string { return []string{"--config=file:" + config} },
	}}
	raw := list[0]
	raw.name = withoutAggregation
	list = append(list, raw)

	slim := list[0]
	slim.name = "divvy-slim"
	slim.binary += "-slim"
	slim.source += "-slim"
	slim.otlp = ""
	slim.otlpWrite = ""
	list = append(list, slim)

	if p.before != "" {
		before := list[0]
		before.name = "divvy-before"
		before.binary = p.before
		before.source = ""
		list = slices.Insert(list, 1, before)
	}
	return list
}

func (c collector) supportsScenario(s scenario) bool {
	switch {
	case s.hasTenants:
		return c.name == "divvy"
	case s.aggregation != nil:
		return s.aggregation.isSupportedBy(c)
	case c.name == withoutAggregation:
		return false
	case s.convertsOTLP():
		return c.otlpWrite != ""
	case s.logs != nil && s.logs.otlp != nil:
		return c.otlp != ""
	case s.logs != nil:
		return c.logs != "" || c.name == "vlagent"
	}

	lacksProtocol := (s.v2 || s.protobuf) && strings.HasPrefix(c.name, "vmagent")
	return c.name != "vlagent" && c.name != "otelcol" && !lacksProtocol
}

func divvyArgs(config, storage string, s scenario) []string {
	return []string{"run", "--server.http.listen-addr=" + s.listenAddr(), "--storage.path=" + storage, config}
}

// alloyArgs extends divvy's arguments. Remote write 2.0 is experimental in Alloy.
func alloyArgs(config, storage string, s scenario) []string {
	args := []string{"run", "--disable-reporting"}
	if s.v2 {
		args = append(args, "--stability.level=experimental")
	}
	return append(args, divvyArgs(config, storage, s)[1:]...)
}

func vmagentArgs(config, storage string, s scenario) []string {
	return append(slices.Concat(s.victoriaCredentialArgs(), s.streamAggregationArgs(config)),
		"-httpListenAddr="+s.listenAddr(), "-promscrape.config="+config,
		"-remoteWrite.tmpDataPath="+storage, "-remoteWrite.forcePromProto", "-enableMetadata=false",
		"-promscrape.dropOriginalLabels", "-promscrape.maxScrapeSize=64MB",
		fmt.Sprintf("-promscrape.disableCompression=%t", !s.gzip),
		"-remoteWrite.url="+s.receiverURL()+writePath,
		"-opentelemetry.usePrometheusNaming", "-opentelemetry.promoteScopeMetadata=false", "-opentelemetry.promoteAllResourceAttributes=false",
		"-opentelemetry.promoteResourceAttributes=service.name,service.instance.id", // like job and instance
	)
}

func vmagentTunedArgs(config, storage string, s scenario) []string {
	return append(vmagentArgs(config, storage, s), "-memory.allowedBytes=1GiB")
}

func prometheusArgs(config, storage string, s scenario) []string {
	return []string{
		"--agent", "--config.file=" + config, "--storage.agent.path=" + storage,
		"--web.listen-address=" + s.listenAddr(), "--web.enable-lifecycle", "--web.enable-otlp-receiver",
	}
}
