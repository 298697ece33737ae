package main

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/bench/logfarm"
)

// Lines dropped on purpose count as processed. Lines that should have been dropped but arrived
// count as errors.
func TestDroppedLinesCountAsRead(t *testing.T) {
	a := snapshot{at: time.Unix(1000, 0), agentCPU: 1}
	b := snapshot{at: time.Unix(1010, 0), agentCPU: 2}
	b.lines = logfarm.Report{Written: 1000, Probes: 50, Arrived: 950, Bytes: 19_000}
	f := func(drops bool, lines, cpu float64, missing int64) {
		t.Helper()
		m := diffLogSnapshots(a, b, drops)
		if m.Samples != lines || m.CPU != cpu || missingLines(b.lines, drops) != missing {
			t.Errorf("%g lines, %g s, %d missing; want %g, %g, %d", m.Samples, m.CPU, missingLines(b.lines, drops), lines, cpu, missing)
		}
	}
	f(true, 1000, 1000, 0)
	f(false, 950, 1/950.0*1e6, 50)
	b.lines.Arrived, b.lines.Probed = 1000, 50
	f(true, 1050, 1/1050.0*1e6, 50)
	f(false, 1000, 1000, 0)
}

func TestTableOfLogs(t *testing.T) {
	runs := makeSampleRuns()
	text := formatTables(runs)
	_, text, _ = strings.Cut(text, "| "+strings.Join(logColumns("line"), " | ")+" |\n")
	text, _, _ = strings.Cut(text, "\n\n")
	lines := strings.Split(text, "\n")[1:]
	if want := 4 * len(logScenarios()); len(lines) != want { // divvy, alloy, vlagent, divvy-slim
		t.Fatalf("%d lines; want %d", len(lines), want)
	}
	for _, line := range lines {
		if n := strings.Count(line, "|"); n != len(logColumns("line"))+1 {
			t.Errorf("%d cells in %s", n-1, line)
		}
	}
	if want := "| logs | vlagent | 1.50 (1.00 to 2.00) | **1.00** (≤ 0.39) |"; !strings.HasPrefix(lines[2], want) {
		t.Errorf("%s\nwant %s", lines[2], want)
	}
}
