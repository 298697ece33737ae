//go:build !linux

package aggregate

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// IdentifyFile implements Config.IdentifyFile for the real file system.
func IdentifyFile(name string) (string, error) {
	var st unix.Stat_t
	if err := unix.Stat(name, &st); err != nil {
		return "", fmt.Errorf("stat %s: %w", name, err)
	}
	return fmt.Sprint(st.Ino, st.Ctim.Nano()), nil
}
