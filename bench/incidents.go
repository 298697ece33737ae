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
	"sync"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/incident"
	"github.com/divvy-collector/divvy/bench/internal/nodes"
)

const (
	// maxExtraAge is the age by which divvy's data may exceed the best peer's. Ages vary by one
	// scrape interval with the phase of the batches.
	maxExtraAge = 5 * time.Second

	// maxRequestRatio limits divvy's requests to Cortex, relative to the usual ones. Cortex stores
	// the valid part of a request, so no request needs to be repeated.
	maxRequestRatio = 2

	// concurrentIncidents is the number of scenarios that run at once. Their collectors and
	// receivers mostly wait, and leave about half of two cores idle. After an outage, they all
	// catch up at the same moment.
	concurrentIncidents = 4
	concurrentOutages   = 2

	// maxQueryTime marks a run as overloaded. A query needs milliseconds, and a stall of this length
	// could decide a comparison of ages.
	maxQueryTime = maxExtraAge / 2
)

const omittedIncidents = "Prometheus has no rows for series-limit and invalid-labels: it has no limits of series or labels, " +
	"and skips malformed labels without an error.\n"

// incidentScenarios returns the scenarios in which a real receiver rejects a part of the data.
func incidentScenarios() (list []scenario) {
	add := func(kind incident.Kind, description string, receivers ...incident.Receiver) {
		for _, receiver := range receivers {
			for _, latency := range []time.Duration{50 * time.Millisecond, 500 * time.Millisecond} {
				list = append(list, scenario{
					name:        fmt.Sprintf("incidents/%s/%s/%s", kind, receiver, latency),
					description: description,
					targets:     20,
					series:      500,
					interval:    5 * time.Second,
					warmup:      30 * time.Second, // Prometheus needs up to 20 s to deliver all targets
					measure:     time.Minute,
					peer:        "vmagent",
					secondPeer:  "prometheus",
					incident:    &incident.Config{Kind: kind, Receiver: receiver, Latency: latency},
				})
			}
		}
	}

	add(incident.SeriesLimit, "new series exceed the tenant's limit", incident.Cortex)
	add(incident.InvalidLabels, "new series have too many labels", incident.Cortex)
	add(incident.SecondWriter, "another writer has newer samples of some series", incident.Cortex, incident.Prometheus)
	add(incident.Outage, "an outage longer than the receiver's window", incident.Cortex, incident.Prometheus)
	return list
}

// concurrency returns the size of the largest batch in which s may run.
func (s scenario) concurrency() int {
	switch {
	case s.incident == nil:
		return 1 // it measures CPU time
	case s.incident.Kind == incident.Outage:
		return concurrentOutages
	default:
		return concurrentIncidents
	}
}

// configureIncident returns the incident of s with its sizes and times. They are the same for all
// collectors, so that the final queries of one do not disturb the measurement of another.
func (p plan) configureIncident(s scenario) incident.Config {
	cfg := *s.incident
	cfg.Binary = filepath.Join(p.root, s.receiverTarget())
	cfg.Targets, cfg.Series = s.targets, s.series
	cfg.Warmup = p.warmupTime(s, collector{})
	cfg.Measure = time.Duration(p.measuredSeconds(s)) * time.Second
	return cfg
}

// receiverTarget returns the target of the Makefile that builds the receiver of an incident.
func (s scenario) receiverTarget() string { return ".cache/" + string(s.incident.Receiver) }

// buildReceivers builds the receivers of the selected incidents.
func (p plan) buildReceivers(ctx context.Context) error {
	for _, s := range p.scenarios {
		if s.incident == nil {
			continue
		}

		cmd := exec.CommandContext(ctx, "make", "-s", "-C", p.root, s.receiverTarget())
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("build %s: %w", s.incident.Receiver, err)
		}
	}
	return nil
}

// runIncidents measures every collector once in each scenario, all at the same time.
func (p plan) runIncidents(ctx context.Context, batch []scenario, round int, list []collector) ([]run, error) {
	// One call finds all addresses, because separate calls could return the same ones.
	const addrsPerRun = 3
	count := len(batch) * len(list)
	addrs, err := nodes.FindFreeAddrs(addrsPerRun * count)
	if err != nil {
		return nil, err
	}

	runs := make([][]run, count)
	failures := make([]error, count)
	var running sync.WaitGroup
	for i := range count {
		c := list[i%len(list)]
		s := batch[i/len(list)]
		s.freeAddrs = addrs[addrsPerRun*i:][:addrsPerRun]
		running.Go(func() { runs[i], failures[i] = p.runRound(ctx, s, round, []collector{c}) })
	}
	running.Wait()

	return slices.Concat(runs...), errors.Join(failures...)
}

// measureIncident runs c with its own targets and receiver.
func (p plan) measureIncident(ctx context.Context, s scenario, c collector) (m measurement, err error) {
	c.subdir = filepath.Join(s.name, "collector")
	cfg := p.configureIncident(s)
	cfg.Addrs = s.freeAddrs[1:]
	cfg.Dir = filepath.Join(p.runDir(c), "..", "receiver")

	bed, err := incident.Open(ctx, cfg)
	if err != nil {
		return m, err
	}
	defer bed.Close()

	s.bedAddr = bed.Addr()
	agent, err := p.startCollector(s, c)
	if err != nil {
		return m, err
	}
	defer stopProcess(agent)

	start := time.Now()
	before, err := readMachineCPU()
	if err != nil {
		return m, err
	}

	m.Incident, err = bed.Run(ctx)
	if err != nil {
		return m, fmt.Errorf("%w; see the logs in %s", err, filepath.Dir(cfg.Dir))
	}

	after, err := readMachineCPU()
	m.Others = (after.busy - before.busy) / time.Since(start).Seconds()
	m.Stolen = (after.stolen - before.stolen) / time.Since(start).Seconds()
	return m, err
}

func incidentColumns() []string {
	return []string{
		"scenario", "collector", "usual age s", "greatest age s", "lost", "of healthy samples",
		"requests", "× usual", "limits", "slowest query s", "machine's CPU", "runs", "begun",
	}
}

func greatestAge(r run) float64  { return r.Incident.MaxAge.Seconds() }
func slowestQuery(r run) float64 { return r.Incident.SlowestQuery.Seconds() }
func lostSamples(r run) float64  { return float64(r.Incident.Lost) }
func requestRatio(r run) float64 { return r.Incident.RequestRatio }

// incidentCells returns the cells of r in the table of incidentScenarios.
func (g rowGroup) incidentCells(r row) []string {
	return []string{
		g.scenario.name,
		r.collector,
		fmt.Sprintf("%.1f", r.median(func(m run) float64 { return m.Incident.UsualAge.Seconds() })),
		formatSpread("%.1f", r.values(greatestAge)),
		formatSpread("%.0f", r.values(lostSamples)),
		fmt.Sprintf("%.0f", r.median(func(m run) float64 { return float64(m.Incident.Healthy) })),
		fmt.Sprintf("%.0f", r.median(func(m run) float64 { return float64(m.Incident.Requests) })),
		formatSpread("%.2f", r.values(requestRatio)),
		g.formatIncidentLimits(r),
		formatWithLimit(slices.Max(r.values(slowestQuery)), maxQueryTime.Seconds()),
		r.formatOtherCPU(),
		r.formatRunCount(),
		r.formatStartTime(),
	}
}

// formatIncidentLimits says whether a build of divvy meets its limits. It returns "" for a peer.
func (g rowGroup) formatIncidentLimits(r row) string {
	if r.collector != "divvy" && r.collector != "divvy-before" {
		return ""
	}

	first, hasFirst := g.findRow(g.scenario.peer)
	second, hasSecond := g.findRow(g.scenario.secondPeer)
	if !hasFirst || !hasSecond {
		return "needs both peers"
	}

	var missed []string
	check := func(name string, metric func(run) float64, limit float64) {
		if r.median(metric) > limit {
			missed = append(missed, name)
		}
	}
	best := func(metric func(run) float64) float64 { return min(first.median(metric), second.median(metric)) }

	check("age", greatestAge, best(greatestAge)+maxExtraAge.Seconds())
	check("loss", lostSamples, best(lostSamples))
	if g.scenario.incident.Receiver == incident.Cortex {
		check("requests", requestRatio, maxRequestRatio)
	}

	if missed == nil {
		return "met"
	}
	return "**missed: " + strings.Join(missed, ", ") + "**"
}

// formatIncidentNotes returns the text below the table of incidents.
func formatIncidentNotes() string {
	const limits = "\nLimits: at most %s older than the best peer, no greater loss, and with Cortex at most %d × the usual requests.\n"
	const overload = "A query time in bold means that the machine was overloaded: repeat that scenario.\n"
	return fmt.Sprintf(limits, maxExtraAge, maxRequestRatio) + overload + omittedIncidents
}
