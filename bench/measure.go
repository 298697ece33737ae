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
	"github.com/divvy-collector/divvy/bench/internal/incident"
	"github.com/divvy-collector/divvy/bench/logfarm"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A measurement is the cost of one run of one collector.
type measurement struct {
	Samples   float64 // received during the measurement
	Share     float64 // fraction of the expected samples that arrived
	CPU       float64 // s per million samples
	Core      float64 // fraction of a core used by the collector
	Peak      float64 // CPU of the busiest interval divided by the median; 0 if unknown
	MeanRSS   float64 // MiB
	MaxRSS    float64 // MiB
	Anonymous float64 // MiB, mean; excludes file-backed pages
	Wire      float64 // bytes of remote write body per sample
	Lost      int     // scrapes that the targets served but that never arrived
	Again     int64   // scrapes that arrived twice
	Off       int64   // samples that are missing from the scrapes that arrived, over the whole run
	LagP99    time.Duration
	Bed       float64 // fraction of a core used by the testbed
	Others    float64 // fraction of a core used by other processes
	Stolen    float64 // steal time, as a fraction of a core

	// The only results of catchUpScenarios.
	CatchUp       time.Duration `json:",omitempty"`
	PeakAnonymous float64       `json:",omitempty"` // MiB

	// The result of incidentScenarios, in which Others includes all processes.
	Incident incident.Result `json:",omitzero"`
}

// String formats the measurement as a log line.
func (m measurement) String() string {
	if r := m.Incident; r.Healthy > 0 {
		return fmt.Sprintf("at most %.1f s old, %d of %d samples lost, %d requests", r.MaxAge.Seconds(), r.Lost, r.Healthy, r.Requests)
	}
	if m.CatchUp > 0 {
		return fmt.Sprintf("current after %.0f s, at most %.0f MiB of anonymous memory", m.CatchUp.Seconds(), m.PeakAnonymous)
	}
	return fmt.Sprintf("%.2f CPU s/M, %.1f %% of a core (peak %.1f), RSS %.0f MiB (max %.0f, anonymous %.0f), %.1f B/sample, %.1f %% arrived, %d lost, %d twice, %d samples off, lag p99 %s, testbed at %.0f %%, others at %.0f %%, %.0f %% stolen",
		m.CPU, 100*m.Core, m.Peak, m.MeanRSS, m.MaxRSS, m.Anonymous, m.Wire, 100*m.Share, m.Lost, m.Again, m.Off, m.LagP99, 100*m.Bed, 100*m.Others, 100*m.Stolen)
}

// measureCollector runs c in s and measures it.
func (p plan) measureCollector(ctx context.Context, s scenario, c collector) (m measurement, err error) {
	if s.credentials, err = filepath.Abs(p.cache); err != nil {
		return m, err
	}
	if s.incident != nil {
		return p.measureIncident(ctx, s, c)
	}
	if s.logs != nil {
		return p.measureLogs(ctx, s, c)
	}
	if s.aggregation != nil {
		return p.measureAggregation(ctx, s, c)
	}
	generator, err := p.startTestbed(s)
	if err != nil {
		return m, err
	}
	defer stopProcess(generator)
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

	before, err := p.takeSnapshot(generator, agent)
	if err != nil {
		return m, err
	}
	usage, err := p.sampleUsage(ctx, p.measuredSeconds(s), p.newReloadHook(s, c), agent)
	if err != nil {
		return m, err
	}
	after, err := p.takeSnapshot(generator, agent)
	if err != nil {
		return m, err
	}
	stopProcess(agent) // flushes its remaining data
	end, err := fetchTestbedStatus()
	if err != nil {
		return m, err
	}
	m = diffSnapshots(before, after, s.samplesPerScrape())
	if m.Samples == 0 && !s.idle {
		return m, fmt.Errorf("no sample arrived: see the log in %s", p.runDir(c))
	}
	m.Lost = countLostBefore(end.Verdict.Lost, after.at.Add(-deliveryTimeout))
	m.Off = missingSamples(end.Receiver, s.samplesPerScrape())
	if s.idle {
		m = measurement{Others: m.Others, Stolen: m.Stolen}
	}
	m.Peak = usage.peakCPURatio(int(s.interval.Seconds()), s.firstReloadSecond(p.measuredSeconds(s)))
	m.MeanRSS = usage.mean("VmRSS")
	m.MaxRSS = usage.max("VmRSS")
	m.Anonymous = usage.mean("RssAnon")
	return m, nil
}

// newReloadHook returns the function to call in each second of the measurement. If s.reload is set,
// it reloads c once every three intervals.
func (p plan) newReloadHook(s scenario, c collector) func(second int) error {
	every := 3 * int(s.interval.Seconds())
	return func(second int) error {
		if !s.reload || second%every != s.firstReloadSecond(0) {
			return nil
		}
		return p.reloadCollector(s, c, second)
	}
}

// firstReloadSecond returns the second of the first reload, or fallback if the scenario has no
// reloads.
func (s scenario) firstReloadSecond(fallback int) int {
	if !s.reload {
		return fallback
	}
	return 3 * int(s.interval.Seconds()) / 2
}

// A snapshot is the state of the counters at one moment.
type snapshot struct {
	at         time.Time
	agentCPU   float64 // s
	testbedCPU float64 // s
	ownCPU     float64 // s, of this process
	machine    machineCPU
	status     testbed.Status
	lines      logfarm.Report
}

// takeSnapshot reads all counters.
func (p plan) takeSnapshot(generator *exec.Cmd, agents ...*exec.Cmd) (r snapshot, err error) {
	if r.status, err = fetchTestbedStatus(); err != nil {
		return r, err
	}
	err = r.readClocks(generator, agents...)
	return r, err
}

// readClocks reads the CPU times of the processes and the machine.
func (s *snapshot) readClocks(generator *exec.Cmd, agents ...*exec.Cmd) (err error) {
	s.at = time.Now()
	for _, agent := range agents {
		seconds, err := readCPUSeconds(agent.Process.Pid)
		if err != nil {
			return err
		}
		s.agentCPU += seconds
	}
	if s.testbedCPU, err = readCPUSeconds(generator.Process.Pid); err != nil {
		return err
	}
	if s.ownCPU, err = readCPUSeconds(os.Getpid()); err != nil {
		return err
	}
	s.machine, err = readMachineCPU()
	return err
}

// deliveryTimeout is how long a scrape may take to arrive before it counts as lost.
const deliveryTimeout = 10 * time.Second

// fetchTestbedStatus returns the testbed's counters.
func fetchTestbedStatus() (s testbed.Status, err error) {
	resp, err := http.Get("http://" + testbedAddr + "/report?settle=" + deliveryTimeout.String())
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		return s, fmt.Errorf("read the report: %w", err)
	}
	return s, nil
}

// diffSnapshots returns the measurement between two snapshots. perScrape is the number of samples
// in a scrape.
func diffSnapshots(a, b snapshot, perScrape int) measurement {
	samples := float64(b.status.Receiver.Samples - a.status.Receiver.Samples)
	expected := float64(b.status.Answered-a.status.Answered) * float64(perScrape)
	m := computeCPUShares(a, b)
	m.Samples, m.Share = samples, samples/expected
	m.CPU = (b.agentCPU - a.agentCPU) / samples * 1e6
	m.Wire = float64(b.status.Receiver.WireBytes-a.status.Receiver.WireBytes) / samples
	m.Again, m.LagP99 = b.status.Receiver.Duplicates, b.status.Receiver.LagP99
	return m
}

// computeCPUShares returns the CPU use of the collector, the testbed and other processes between
// two snapshots.
func computeCPUShares(a, b snapshot) measurement {
	elapsed := b.at.Sub(a.at).Seconds()
	agent := b.agentCPU - a.agentCPU
	generator := b.testbedCPU - a.testbedCPU
	own := b.ownCPU - a.ownCPU
	return measurement{
		Core:   agent / elapsed,
		Bed:    generator / elapsed,
		Others: max(0, b.machine.busy-a.machine.busy-agent-generator-own) / elapsed,
		Stolen: (b.machine.stolen - a.machine.stolen) / elapsed,
	}
}

// countLostBefore counts the lost scrapes that were served before t. This excludes data that a
// collector was about to send when it was stopped.
func countLostBefore(lost []testbed.Scrape, t time.Time) (n int) {
	for _, s := range lost {
		if s.Time.Before(t) {
			n++
		}
	}
	return n
}

// missingSamples returns the number of samples missing from the received scrapes, since the start
// of the run.
func missingSamples(r testbed.Report, perScrape int) int64 {
	return (r.Scrapes+r.Duplicates)*int64(perScrape) - r.Samples
}
