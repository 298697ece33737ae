package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A plan holds the scenarios, collectors and durations to measure.
type plan struct {
	root      string // of divvy's module
	cache     string // for binaries and the collectors' storage
	alloy     string // Alloy's binary; empty: there is none
	before    string // an earlier build of divvy; empty: there is none
	only      string // names of collectors, comma-separated, or all; empty: divvy and the scenario's peer
	out       string // file for the table as well; empty: none
	keepRuns  bool   // keep the earlier runs of out in the table
	scenarios []scenario
	rounds    int
	warmup    time.Duration // 0: the scenario's value
	measure   time.Duration // 0: the scenario's value
}

// run builds the missing binaries and measures all rounds of each scenario. It prints each
// scenario's table when it is done, and the full table at the end, even if ctx is cancelled. A
// failed measurement does not stop the others.
func (p plan) run(ctx context.Context) error {
	p.cache = filepath.Join(p.root, "bench", ".cache")
	list, err := buildCollectors(ctx, p)
	if err != nil {
		return err
	}
	if err := p.buildReceivers(ctx); err != nil {
		return err
	}

	allRuns, err := p.loadEarlierRuns(list)
	if err != nil {
		return err
	}
	fmt.Print(p.formatEstimates(list))
	var failures []error
	batches := batchScenarios(p.scenarios)
	for _, batch := range batches {
		for round := range p.rounds {
			runs, err := p.runBatch(ctx, batch, round, list)
			allRuns = append(allRuns, runs...)
			if ctx.Err() != nil {
				failures = append(failures, errors.New("interrupted"))
				break
			}
			failures = append(failures, err)
		}
		failures = append(failures, p.saveResults(allRuns))
		if ctx.Err() != nil {
			break
		}
		if len(batches) == 1 {
			continue
		}

		isOfOtherBatch := func(r run) bool {
			return !slices.ContainsFunc(batch, func(s scenario) bool { return s.name == r.Scenario })
		}
		fmt.Printf("\n%s\n", formatTables(slices.DeleteFunc(slices.Clone(allRuns), isOfOtherBatch)))
	}
	fmt.Printf("\n%s", formatTables(allRuns))
	return errors.Join(failures...)
}

// runBatch measures one round of a result of batchScenarios.
func (p plan) runBatch(ctx context.Context, batch []scenario, round int, list []collector) ([]run, error) {
	if batch[0].incident != nil {
		return p.runIncidents(ctx, batch, round, list)
	}
	return p.runRound(ctx, batch[0], round, list)
}

// runRound measures every collector once in s. The order rotates with round.
func (p plan) runRound(ctx context.Context, s scenario, round int, list []collector) (runs []run, err error) {
	list = slices.DeleteFunc(slices.Clone(list), func(c collector) bool { return !p.shouldMeasure(s, c) })
	var failures []error
	for i := range list {
		c := list[(i+round)%len(list)]
		at := time.Now()
		m, err := p.measureCollector(ctx, s, c)
		if ctx.Err() != nil {
			return runs, ctx.Err()
		}
		if err != nil {
			err = fmt.Errorf("measure %s in %s: %w", c.name, s.name, err)
			fmt.Println(err)
			failures = append(failures, err)
			continue
		}
		fmt.Printf("%s %s round %d %-13s %s\n", at.Format(time.TimeOnly), s.name, round+1, c.name, m)
		runs = append(runs, run{
			Scenario: s.name, Collector: c.name, Build: c.buildID, Size: fileSize(c.binary),
			At: at, Seconds: p.measuredSeconds(s), Series: s.targets * s.samplesPerScrape(), measurement: m,
		})
	}
	return runs, errors.Join(failures...)
}

// warmupTime returns how long c runs in s before it is measured.
func (p plan) warmupTime(s scenario, c collector) time.Duration {
	if p.warmup > 0 {
		return p.warmup + c.startDelay
	}
	return s.warmup + c.startDelay
}

// measuredSeconds returns how long s is measured, rounded up to whole intervals.
func (p plan) measuredSeconds(s scenario) int {
	measure := s.measure
	if p.measure > 0 {
		measure = p.measure
	}
	interval := s.writeInterval()
	return int((measure + interval - 1) / interval * interval / time.Second)
}

// Estimated time that a run needs to start and stop two programs, and to render the testbed's
// targets.
const (
	overhead  = time.Second
	perSeries = 4 * time.Microsecond
)

// estimateDuration returns how long a run of c in s takes.
func (p plan) estimateDuration(s scenario, c collector) time.Duration {
	return p.warmupTime(s, c) + time.Duration(p.measuredSeconds(s))*time.Second + overhead + time.Duration(s.targets*s.series)*perSeries
}

// estimateRound returns the collectors that are measured in s, and how long a round takes.
func (p plan) estimateRound(s scenario, list []collector) (names []string, round time.Duration) {
	for _, c := range list {
		if p.shouldMeasure(s, c) {
			names = append(names, c.name)
			round += p.estimateDuration(s, c)
		}
	}

	if s.incident != nil {
		return names, p.configureIncident(s).Duration() // the collectors run at the same time
	}
	return names, round
}

// formatEstimates lists the estimated duration of each scenario, and the total.
func (p plan) formatEstimates(list []collector) string {
	var text strings.Builder
	var total time.Duration
	for _, batch := range batchScenarios(p.scenarios) {
		var longest time.Duration
		for _, s := range batch {
			names, round := p.estimateRound(s, list)
			duration := time.Duration(p.rounds) * round
			longest = max(longest, duration)
			fmt.Fprintf(&text, "%s\n          %d × %s, %d s each: about %s\n",
				s, p.rounds, strings.Join(names, ", "), p.measuredSeconds(s), duration.Round(10*time.Second))
		}
		total += longest
	}
	return fmt.Sprintf("%stogether about %s, until %s\n\n", text.String(), total.Round(10*time.Second), time.Now().Add(total).Format(time.TimeOnly))
}

// fileSize returns the size of a file, or 0.
func fileSize(name string) int64 {
	st, err := os.Stat(name)
	if err != nil {
		return 0
	}
	return st.Size()
}
