package node

import (
	"math"
	"strings"
	"testing"
)

func TestCPULimitIsTheSmallestQuota(t *testing.T) {
	f := func(want float64, membership string, files map[string]string) {
		t.Helper()
		files["/proc/self/cgroup"] = membership
		read := func(name string) ([]byte, error) {
			return []byte(files[strings.TrimPrefix(name, "/sys/fs/cgroup/")] + "\n"), nil
		}

		if got := findCPULimit(read); got != want {
			t.Errorf("the limit is %g; want %g", got, want)
		}
	}

	f(math.Inf(1), "0::/", map[string]string{"cpu.max": "max 100000"})
	f(0.5, "0::/a/b", map[string]string{"a/cpu.max": "50000 100000", "a/b/cpu.max": "200000 100000"})
	f(math.Inf(1), "3:cpu:/", map[string]string{"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"})
	f(2, "3:cpu,cpuacct:/", map[string]string{"cpu/cpu.cfs_quota_us": "100000", "cpu/cpu.cfs_period_us": "50000"})
}
