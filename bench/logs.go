package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/bench/logfarm"
)

// A workload describes the log lines of a scenario and how divvy processes them. The peer always
// forwards them unchanged.
type workload struct {
	kind        string // line format; see logfarm.Config
	files       int
	rate        int           // lines per second
	burst       int           // lines appended to each file at the start of the measurement
	stages      string        // stages of loki.process; empty omits the component
	dropsProbes bool          // the stages drop the lines of health probes
	otlp        *otlpWorkload // if set, OTLP items replace the lines
}

// String returns a short description.
func (w *workload) String() string {
	text := fmt.Sprintf("%6d files, ", w.files)
	switch {
	case w.otlp != nil:
		return w.otlp.String()
	case w.isIdle():
		return text + "idle"
	case w.burst > 0:
		return text + fmt.Sprintf("%d lines each at once", w.burst)
	}
	return text + fmt.Sprintf("%d lines/s", w.rate)
}

// isIdle reports whether the workload produces no data.
func (w *workload) isIdle() bool { return w.rate == 0 && w.burst == 0 && w.otlp == nil }

// logScenarios returns the scenarios for logs.
func logScenarios() []scenario {
	newScenario := func(name, description string, l limits, f workload) scenario {
		s := scenario{
			name: name, description: description, limits: l, logs: &f, peer: "vlagent",
			interval: time.Second, warmup: 12 * time.Second, measure: 15 * time.Second,
		}
		if f.isIdle() { // each file is polled every 30 s
			s.warmup, s.measure = 40*time.Second, 30*time.Second
		}
		return s
	}
	half, whole := limits{cpu: 0.5, memory: 1}, limits{cpu: 1}
	plain := newScenario("logs", "lines of a web server, 200 bytes each", limits{cpu: 0.39, memory: 0.54}, workload{kind: "access", files: 10, rate: 50_000})
	secure := plain
	secure.name = "logs-https"
	secure.description = "the same with HTTPS and a bearer token"
	secure.https = true
	return []scenario{
		plain, secure,
		newScenario("logs-json", "JSON objects, forwarded unchanged", half, workload{kind: "json", files: 10, rate: 50_000}),
		newScenario("logs-stages", "the same in the CRI format, through cri, json and labels", limits{cpu: 0.89, memory: 0.62},
			workload{kind: "cri", files: 10, rate: 50_000, stages: threeStages}),
		newScenario("logs-drop", "lines of a web server, a drop stage that matches three words", whole,
			workload{kind: "access", files: 10, rate: 50_000, stages: dropStage, dropsProbes: true}),
		newScenario("logs-burst", "lines of a web server, all at once", half, workload{kind: "access", files: 500, burst: 4000}),
		newScenario("logs-idle", "no new lines", whole, workload{kind: "access", files: 10_000}),
	}
}

const threeStages = `  stage.cri { }

  stage.json {
    expressions = {level = "level", service = "service"}
  }

  stage.labels {
    values = {level = "", service = ""}
  }
`

const dropStage = `  stage.drop {
    expression = "healthz|readyz|livez"
  }
`

// lokiConfig is the configuration of divvy and Alloy in the log scenarios.
const lokiConfig = `local.file_match "logs" {
  path_targets = [{__path__ = "{{.Dir}}/*.log", job = "bench"}]
}

loki.source.file "logs" {
  targets    = local.file_match.logs.targets
  forward_to = [loki.{{if .Stages}}process.stages{{else}}write.sink{{end}}.receiver]
}
{{if .Stages}}
loki.process "stages" {
{{.Stages}}
  forward_to = [loki.write.sink.receiver]
}
{{end}}
loki.write "sink" {
  endpoint {
    url = "{{.Receiver}}/loki/api/v1/push"{{template "alloy credentials" .}}
  }
}
`

// vlagentArgs makes vlagent send its native format, which is its cheapest.
func vlagentArgs(_, storage string, s scenario) []string {
	return append(s.victoriaCredentialArgs(),
		"-httpListenAddr="+collectorAddr, "-tmpDataPath="+storage,
		"-fileCollector.glob="+s.dir+"/*.log",
		"-remoteWrite.url="+s.receiverURL()+"/insert/native",
	)
}

// startFarm starts the load generator and receiver on the second core, and waits until it responds.
func startFarm(s scenario, agent collector) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := logfarm.Config{Addr: testbedAddr, Dir: s.dir, Kind: s.logs.kind, Files: s.logs.files, Rate: s.logs.rate, HTTPS: s.describeHTTPS()}
	args := append([]string{"logfarm"}, c.Args()...)
	if s.logs.otlp != nil {
		args = append([]string{"otlpfarm"}, s.logs.otlp.farmConfig(agent).Args()...)
	}
	cmd := newPinnedCommand(1, self, args...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	for range 500 {
		if _, err := fetchFarmReport(); err == nil {
			return cmd, nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	stopProcess(cmd)
	return nil, fmt.Errorf("start the load generator: %s does not respond", testbedAddr)
}

// fetchFarmReport returns the farm's counters.
func fetchFarmReport() (r logfarm.Report, err error) {
	resp, err := http.Get("http://" + testbedAddr + "/report")
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&r); err != nil {
		return r, fmt.Errorf("read the report: %w", err)
	}
	return r, nil
}

// postToFarm sends a control request to the farm.
func postToFarm(path string) error {
	resp, err := http.Post("http://"+testbedAddr+path, "", nil)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("post %s: status %s", path, resp.Status)
	}
	return nil
}

// measureLogs measures c in a log or OTLP scenario.
func (p plan) measureLogs(ctx context.Context, s scenario, c collector) (m measurement, err error) {
	if err := checkPortsFree(); err != nil {
		return m, err
	}
	if s.dir, err = filepath.Abs(filepath.Join(p.cache, "run", "logs")); err != nil {
		return m, err
	}
	defer os.RemoveAll(s.dir)
	if err := os.RemoveAll(s.dir); err != nil {
		return m, err
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return m, err
	}
	farm, err := startFarm(s, c)
	if err != nil {
		return m, err
	}
	defer stopProcess(farm)
	agent, err := p.startCollector(s, c)
	if err != nil {
		return m, err
	}
	defer stopProcess(agent)
	if !backoff.Sleep(ctx, p.warmupTime(s, c)) {
		return m, ctx.Err()
	}
	if s.latency > 0 {
		return p.measureCatchUp(ctx, s, agent)
	}

	before, err := takeLogSnapshot(agent, farm)
	if err != nil {
		return m, err
	}
	usage, err := p.sampleUsage(ctx, p.measuredSeconds(s), func(second int) error {
		if second > 0 || s.logs.burst == 0 {
			return nil
		}
		return postToFarm(fmt.Sprintf("/write?lines=%d", s.logs.burst))
	}, agent)
	if err != nil {
		return m, err
	}
	after, err := takeLogSnapshot(agent, farm)
	if err != nil {
		return m, err
	}
	end, err := drainAndStop(ctx, agent, c.dropsProbes(s))
	if err != nil {
		return m, err
	}
	m = diffLogSnapshots(before, after, c.dropsProbes(s))
	if m.Samples == 0 && !s.logs.isIdle() {
		return m, fmt.Errorf("no line arrived: see the log in %s", p.runDir(c))
	}
	m.Lost, m.Again = int(missingLines(end, c.dropsProbes(s))), end.Doubled
	m.MeanRSS = usage.mean("VmRSS")
	m.MaxRSS = usage.max("VmRSS")
	m.Anonymous = usage.mean("RssAnon")
	return m, nil
}

// dropsProbes reports whether c drops the probes in s.
func (c collector) dropsProbes(s scenario) bool { return s.logs.dropsProbes && c.logs != "" }

// takeLogSnapshot reads all counters.
func takeLogSnapshot(agent, farm *exec.Cmd) (r snapshot, err error) {
	if r.lines, err = fetchFarmReport(); err != nil {
		return r, err
	}
	err = r.readClocks(farm, agent)
	return r, err
}

// drainAndStop pauses the load and waits up to deliveryTimeout for all lines to arrive. It then
// stops the collector, which flushes its remaining data, and returns the final report.
func drainAndStop(ctx context.Context, agent *exec.Cmd, drops bool) (r logfarm.Report, err error) {
	if err := postToFarm("/pause"); err != nil {
		return r, err
	}
	for end := time.Now().Add(deliveryTimeout); time.Now().Before(end); {
		if r, err = fetchFarmReport(); err != nil || missingLines(r, drops) == 0 {
			break
		}
		if !backoff.Sleep(ctx, 200*time.Millisecond) {
			return r, ctx.Err()
		}
	}
	stopProcess(agent)
	return fetchFarmReport()
}

// missingLines returns the number of expected lines that did not arrive, plus the lines that
// arrived but should have been dropped.
func missingLines(r logfarm.Report, drops bool) int64 {
	if drops {
		return r.Written - r.Probes - (r.Arrived - r.Probed) + r.Probed
	}
	return r.Written - r.Arrived
}

// diffLogSnapshots returns the measurement between two snapshots. Lines dropped on purpose count as
// processed.
func diffLogSnapshots(a, b snapshot, drops bool) measurement {
	lines := float64(b.lines.Arrived - a.lines.Arrived)
	if drops {
		lines += float64(b.lines.Probes - a.lines.Probes)
	}
	m := computeCPUShares(a, b)
	m.Samples = lines
	if lines > 0 {
		m.Share = lines / float64(b.lines.Written-a.lines.Written)
		m.CPU = (b.agentCPU - a.agentCPU) / lines * 1e6
		m.Wire = float64(b.lines.Bytes-a.lines.Bytes) / lines
	}
	return m
}
