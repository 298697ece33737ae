//go:build linux && (amd64 || arm64)

package ebpf

import (
	"errors"
	"runtime"
	"sync"
	"unsafe"

	"go.opentelemetry.io/ebpf-profiler/rlimit"
	"golang.org/x/sys/unix"
)

// prepareMemlock handles the library's attempts to remove the limit of locked memory. It treats
// their failure as fatal, although BPF maps do not count against that limit since Linux 5.11.
// Without the right to remove the limit, these calls are skipped, and the limit stays in force.
var prepareMemlock = sync.OnceValue(func() error {
	if restore, err := rlimit.MaximizeMemlock(); err == nil {
		restore()
		return nil
	}
	if skipMemlockChanges() != nil {
		return errors.New("divvy lacks the capability SYS_RESOURCE: grant it, or remove the limit of locked memory")
	}
	return nil
})

// skipMemlockChanges installs a seccomp filter with which a change of RLIMIT_MEMLOCK succeeds
// without effect. It needs SYS_ADMIN or no_new_privs, and lasts as long as the process.
//
//	seccomp_data: | number: 4 | architecture: 4 | address: 8 | pid: 8 | resource: 8 | new limit: 8 |
func skipMemlockChanges() error {
	architecture := map[string]uint32{
		"amd64": unix.AUDIT_ARCH_X86_64,
		"arm64": unix.AUDIT_ARCH_AARCH64,
	}[runtime.GOARCH]

	const (
		load    = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		ifEqual = unix.BPF_JMP | unix.BPF_JEQ
	)
	filter := []unix.SockFilter{
		{Code: load, K: 4}, {Code: ifEqual, K: architecture, Jf: 9},
		{Code: load, K: 0}, {Code: ifEqual, K: unix.SYS_PRLIMIT64, Jf: 7},
		{Code: load, K: 24}, {Code: ifEqual, K: unix.RLIMIT_MEMLOCK, Jf: 5},
		{Code: load, K: 32}, {Code: ifEqual, K: 0, Jf: 2}, // a null pointer only reads the limit
		{Code: load, K: 36}, {Code: ifEqual, K: 0, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO}, // with the error number 0
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}

	const flags = unix.SECCOMP_FILTER_FLAG_TSYNC | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return errno
	}
	return nil
}
