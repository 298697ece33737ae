package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	catchUpOutage = 2 * time.Minute
	maxCatchUp    = 5 * time.Minute // the result for a collector that is still behind then

	// A receiver is current if it lacks no more than the data of this time, and of two requests.
	// Prometheus waits that long for a batch.
	currentLag = 5 * time.Second
)

// catchUpScenarios returns the scenarios in which the receiver is slow after an outage.
func catchUpScenarios() (list []scenario) {
	metrics := scenario{
		name: "catch-up", targets: 200, series: 1000, interval: 5 * time.Second,
		peer: "vmagent", secondPeer: "prometheus",
	}
	logs := scenario{
		name: "catch-up-logs", logs: &workload{kind: "access", files: 10, rate: 10_000}, interval: time.Second,
		peer: "vlagent",
	}

	for _, base := range []scenario{metrics, logs} {
		for _, latency := range []time.Duration{20 * time.Millisecond, 500 * time.Millisecond, 2 * time.Second} {
			s := base
			s.name = fmt.Sprintf("%s/%s", base.name, latency)
			s.description = fmt.Sprintf("an outage of two minutes, then %s for each request", latency)
			s.latency = latency
			s.warmup = 12 * time.Second
			s.measure = catchUpOutage
			list = append(list, s)
		}
	}
	return list
}

// measureCatchUp plays an outage, and measures the time until the receiver is current again.
func (p plan) measureCatchUp(ctx context.Context, s scenario, agent *exec.Cmd) (m measurement, err error) {
	if err := setFault(testbed.Fault{Status: http.StatusServiceUnavailable}); err != nil {
		return m, err
	}
	usage, err := p.sampleUsage(ctx, p.measuredSeconds(s), noEvent, agent)
	if err != nil {
		return m, err
	}

	if err := setFault(testbed.Fault{Latency: s.latency}); err != nil {
		return m, err
	}
	for begin := time.Now(); time.Since(begin) < maxCatchUp; {
		second, err := p.sampleUsage(ctx, 1, noEvent, agent)
		if err != nil {
			return m, err
		}
		usage = append(usage, second...)

		lag, err := fetchLag(s)
		if err != nil {
			return m, err
		}
		if lag <= currentLag+2*s.latency {
			return measurement{CatchUp: time.Since(begin), PeakAnonymous: usage.max("RssAnon")}, nil
		}
	}
	return measurement{CatchUp: maxCatchUp, PeakAnonymous: usage.max("RssAnon")}, nil
}

// setFault makes the receiver of the testbed or the log farm fail or slow.
func setFault(f testbed.Fault) error {
	body, err := json.Marshal(f)
	if err != nil {
		return err
	}

	resp, err := http.Post("http://"+testbedAddr+"/fault", "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// fetchLag returns the data that the receiver lacks, as the time in which the sources produce it.
func fetchLag(s scenario) (time.Duration, error) {
	if s.logs != nil {
		r, err := fetchFarmReport()
		return time.Duration(r.Written-r.Arrived) * time.Second / time.Duration(s.logs.rate), err
	}

	status, err := fetchTestbedStatus()
	missing := int64(status.Answered) - status.Receiver.Scrapes
	return time.Duration(missing) * s.interval / time.Duration(s.targets), err
}

func catchUpColumns() []string {
	return []string{"scenario", "collector", "current after s (at most 300)", "divvy ×", "most anonymous MiB", "divvy ×", "runs", "begun"}
}

// catchUpCells returns the cells of r in the table of catchUpScenarios.
func (g rowGroup) catchUpCells(r row) []string {
	seconds := func(m run) float64 { return m.CatchUp.Seconds() }
	memory := func(m run) float64 { return m.PeakAnonymous }

	// vmagent and vlagent send only two requests at a time, so their memory is no limit for divvy.
	memoryLimit := 1.0
	if slices.Contains([]string{"vmagent", "vmagent-tuned", "vlagent"}, r.collector) {
		memoryLimit = 0
	}

	return []string{
		g.scenario.name, r.collector,
		formatSpread("%.0f", r.values(seconds)), g.formatRatio(r, seconds, 1),
		formatSpread("%.0f", r.values(memory)), g.formatRatio(r, memory, memoryLimit),
		r.formatRunCount(), r.formatStartTime(),
	}
}
