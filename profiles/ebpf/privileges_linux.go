//go:build linux && (amd64 || arm64)

package ebpf

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// The kernel gives its initial namespaces fixed numbers.
const (
	hostPIDNamespace  = "pid:[4026531836]"
	hostUserNamespace = "user:[4026531837]"
)

// checkPrivileges reports the conditions under which the library gives an unclear error or no samples.
func checkPrivileges() error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	effective := uint64(sets[1].Effective)<<32 | uint64(sets[0].Effective)
	if missing := listMissingCapabilities(effective); len(missing) > 0 {
		return fmt.Errorf("divvy lacks the capabilities %s: grant them, or run it as root or in a privileged container",
			strings.Join(missing, ", "))
	}

	if namespace, err := os.Readlink("/proc/self/ns/user"); err == nil && namespace != hostUserNamespace {
		return errors.New("divvy runs in a user namespace, which cannot load BPF programs: run it as root of the host")
	}
	if namespace, err := os.Readlink("/proc/self/ns/pid"); err == nil && namespace != hostPIDNamespace {
		return errors.New("divvy cannot see the processes of the host: set hostPID: true in Kubernetes, or --pid=host in Docker")
	}
	return nil
}

func listMissingCapabilities(effective uint64) (missing []string) {
	const admin = 1 << unix.CAP_SYS_ADMIN
	for name, anyOf := range map[string]uint64{
		"BPF":                1<<unix.CAP_BPF | admin,
		"PERFMON":            1<<unix.CAP_PERFMON | admin,
		"CHECKPOINT_RESTORE": 1<<unix.CAP_CHECKPOINT_RESTORE | admin,
		"SYS_PTRACE":         1 << unix.CAP_SYS_PTRACE,
		"SYSLOG":             1 << unix.CAP_SYSLOG,
		"DAC_READ_SEARCH":    1<<unix.CAP_DAC_READ_SEARCH | 1<<unix.CAP_DAC_OVERRIDE,
	} {
		if effective&anyOf == 0 {
			missing = append(missing, name)
		}
	}

	slices.Sort(missing)
	return missing
}
