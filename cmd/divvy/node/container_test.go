package node

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestOnlyTheContainersLayerIsReported(t *testing.T) {
	const (
		overlay = "1 0 0:1 / / rw shared:1 - overlay overlay rw\n"
		disk    = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
		volumes = "2 1 8:1 /v /data rw - ext4 /dev/sda1 rw\n3 1 0:2 /v /my\\040data rw - overlay overlay rw\n"
		image   = "4 1 8:1 /var/lib/containerd/io.containerd.grpc.v1.cri/containers/1/volumes/2 /var/lib/alloy rw - ext4 /dev/sda1 rw\n"
		claim   = "5 4 8:2 / /var/lib/alloy/data rw - ext4 /dev/sdb rw\n"
	)
	f := func(mountInfo, dir string, want bool) {
		t.Helper()
		if got := isLostWithContainer(mountInfo, dir); got != want {
			t.Errorf("%s: got %v with\n%s", dir, got, mountInfo)
		}
	}

	f(overlay+volumes, "/tmp/alloy", true)
	f(overlay+volumes, "/database", true)
	f(overlay+volumes, "/data", false)
	f(overlay+volumes, "/data/divvy", false)
	f(overlay+volumes, "/my data", false)
	f(disk, "/tmp/alloy", false)
	f(overlay+image, "/var/lib/alloy/data", true)
	f(overlay+image+claim, "/var/lib/alloy/data", false)
}

func TestStorageErrorInAContainerNamesItsRemedy(t *testing.T) {
	f := func(cause error, inContainer bool, want string) {
		t.Helper()
		got := suggestStorageRemedy(&os.PathError{Op: "open", Err: cause}, 473, inContainer)
		if !strings.Contains(got, want) {
			t.Errorf("%v: %q lacks %q", cause, got, want)
		}
	}

	f(syscall.EACCES, true, "fsGroup: 473")
	f(syscall.EACCES, true, "-root")
	f(syscall.EROFS, true, "mount a writable volume")
	f(syscall.EACCES, false, "user 473")
}
