package statsd

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// countDrops returns the datagrams that the kernel has dropped because the socket's buffer was full.
func countDrops(socket syscall.Conn) (drops uint32) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}

	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	_ = raw.Control(func(fd uintptr) { // a failure leaves the zeros
		_, _, _ = unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	})
	return info[unix.SK_MEMINFO_DROPS]
}
