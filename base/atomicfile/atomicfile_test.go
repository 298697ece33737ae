package atomicfile

import (
	"syscall"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

// The disk fails at each change in turn, for that change only or until the process dies.
func TestFileHasOldOrNewContentAfterEveryFailure(t *testing.T) {
	for _, write := range []func(vfs.FS, string, ...[]byte) error{Write, WriteUnsynced} {
		for step := range 16 {
			disk := vfs.NewMem()
			left := step / 2
			dies := step%2 == 1
			if err := Write(disk, "dir/a", []byte("old")); err != nil {
				t.Fatal(err)
			}
			disk.Intercept(func(op vfs.Op) error {
				if !op.Changes() {
					return nil
				}
				left--
				if left == -1 && op.Kind == vfs.Write {
					return vfs.Short{N: 1, Err: syscall.ENOSPC}
				} else if left == -1 || (left < 0 && dies) {
					return syscall.ENOSPC
				}
				return nil
			})
			failure := write(disk, "dir/a", []byte("ne"), nil, []byte("w"))
			disk.Intercept(nil)
			disk = disk.Crash()
			if got, err := Read(disk, "dir/a"); string(got) != "new" && (string(got) != "old" || failure == nil) {
				t.Errorf("step %d: the write returned %v, and the file has %q, %v", step, failure, got, err)
			}
			if err := write(disk, "dir/a", []byte("next")); err != nil {
				t.Errorf("step %d: the next write failed: %v", step, err)
			}
		}
	}
}
