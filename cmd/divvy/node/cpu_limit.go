package node

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/condition"
)

const (
	// cpuLimitPeriod is longer than the bursts of a start or a reload.
	cpuLimitPeriod = 20 * time.Second

	// exhaustedShare leaves room for the moments in which a throttled process waits for the network.
	exhaustedShare = 0.9
)

// isShortOfCPU reports whether the status of this node has a shortage of CPU time, from pauses or from its limit.
func (m *clusterMember) isShortOfCPU() bool {
	isShortage := func(c condition.Condition) bool { return c.Code == condition.CPUShortage }
	return slices.ContainsFunc(m.listConditions(), isShortage)
}

// watchCPULimit reports it while this process uses up its CPU limit, until ctx is done. The kernel then pauses
// it too briefly for the membership to notice.
func watchCPULimit(ctx context.Context, faults *condition.Set) {
	for {
		usedBefore := processorTime()
		begin := time.Now()
		if !backoff.Sleep(ctx, cpuLimitPeriod) {
			return
		}

		cores := float64(processorTime()-usedBefore) / float64(time.Since(begin))
		limit := findCPULimit(os.ReadFile)
		if cores < exhaustedShare*limit {
			faults.Clear(condition.CPUShortage, "")
			continue
		}

		detail := fmt.Sprintf("short of CPU time, because its limit of %.3g cores is used up: raise the limit, or add nodes", limit)
		faults.Raise(condition.Condition{Code: condition.CPUShortage, Detail: detail})
	}
}

// findCPULimit returns the smallest quota of this process's control groups in cores, or infinity.
func findCPULimit(read func(name string) ([]byte, error)) float64 {
	limit := math.Inf(1)
	for _, dir := range listCgroups(read, "cpu") {
		// Version 2 has both numbers in the first file.
		var text []byte
		for _, name := range []string{"/cpu.max", "/cpu.cfs_quota_us", "/cpu.cfs_period_us"} {
			content, _ := read(dir + name)
			text = append(text, content...)
		}

		var quota, period float64
		if _, err := fmt.Sscan(string(text), &quota, &period); err == nil && quota > 0 {
			limit = min(limit, quota/period)
		}
	}
	return limit
}
