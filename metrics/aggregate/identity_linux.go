package aggregate

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// IdentifyFile implements Config.IdentifyFile for the real file system. A new file may reuse an
// inode, but no program can set its birth time. The change time is only a fallback, because
// Kubernetes changes it whenever it applies fsGroup to a volume.
func IdentifyFile(name string) (string, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_INO|unix.STATX_BTIME|unix.STATX_CTIME, &st); err != nil {
		return "", fmt.Errorf("statx %s: %w", name, err)
	}

	created := st.Btime
	if st.Mask&unix.STATX_BTIME == 0 || created.Sec == 0 {
		created = st.Ctime
	}
	return fmt.Sprint(st.Ino, created.Sec, created.Nsec), nil
}
