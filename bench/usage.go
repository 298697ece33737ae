package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// usageSamples holds one sample per second of a process: sizes in MiB under their names in
// /proc/PID/status, and cumulative CPU seconds under "CPU".
type usageSamples []map[string]float64

// sampleUsage calls event at the start of each second and adds up the usage of cmds at its end.
func (p plan) sampleUsage(ctx context.Context, seconds int, event func(second int) error, cmds ...*exec.Cmd) (usageSamples, error) {
	var list usageSamples
	end := time.Now()
	for second := range seconds {
		if err := event(second); err != nil {
			return nil, err
		}
		end = end.Add(time.Second)
		if !backoff.Sleep(ctx, time.Until(end)) {
			return nil, ctx.Err()
		}

		sum := map[string]float64{}
		for _, cmd := range cmds {
			sample, err := p.readUsage(cmd)
			if err != nil {
				return nil, err
			}
			for name, v := range sample {
				sum[name] += v
			}
		}
		list = append(list, sum)
	}
	return list, nil
}

func noEvent(int) error { return nil }

// readUsage returns one element of usageSamples.
func (p plan) readUsage(cmd *exec.Cmd) (map[string]float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
	if err != nil {
		return nil, fmt.Errorf("read memory: %w", err)
	}
	sample := parseStatus(string(text))
	if sample["VmRSS"] == 0 {
		return nil, fmt.Errorf("the collector ended: see the log in %s", filepath.Join(p.cache, "run"))
	}

	sample["CPU"], err = readCPUSeconds(cmd.Process.Pid)
	return sample, err
}

// parseStatus returns the sizes that /proc/PID/status holds, in MiB.
func parseStatus(text string) map[string]float64 {
	sample := map[string]float64{}
	for line := range strings.Lines(text) {
		name, kilobytes, _ := strings.Cut(line, ":")
		if n, ok := strings.CutSuffix(strings.TrimSpace(kilobytes), " kB"); ok {
			v, _ := strconv.ParseFloat(n, 64)
			sample[name] = v / 1024
		}
	}
	return sample
}

func (u usageSamples) mean(name string) float64 {
	sum := 0.0
	for _, sample := range u {
		sum += sample[name]
	}
	return sum / float64(max(len(u), 1))
}

func (u usageSamples) max(name string) float64 {
	most := 0.0
	for _, sample := range u {
		most = max(most, sample[name])
	}
	return most
}

// peakCPURatio returns the maximum CPU time of any window of span seconds, divided by the median of
// the windows that end before the given second. It returns 0 if there are too few windows.
func (u usageSamples) peakCPURatio(span, before int) float64 {
	var spans, baseline []float64
	for i := span; i < len(u); i++ {
		spent := u[i]["CPU"] - u[i-span]["CPU"]
		spans = append(spans, spent)
		if i < before {
			baseline = append(baseline, spent)
		}
	}
	middle := median(baseline)
	if len(spans) < span || middle == 0 {
		return 0
	}
	return slices.Max(spans) / middle
}

// median returns the median of values, or 0.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	values = slices.Sorted(slices.Values(values))
	n := len(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}
