package tail

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// findBirthTime returns when a file was created in Unix ns, or 0 if the file system does not record
// it.
func findBirthTime(f *os.File) (at int64) {
	conn, err := f.SyscallConn()
	if err != nil {
		return 0
	}

	_ = conn.Control(func(fd uintptr) { // an error leaves the time unknown
		var st unix.Statx_t
		err := unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st)
		if err == nil && st.Mask&unix.STATX_BTIME != 0 {
			at = st.Btime.Sec*1e9 + int64(st.Btime.Nsec)
		}
	})
	return at
}

// findCurrentPath returns the present name of an open file, or "".
func findCurrentPath(f *os.File) (path string) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { path, _ = os.Readlink(fmt.Sprint("/proc/self/fd/", fd)) })
	}
	return path
}
