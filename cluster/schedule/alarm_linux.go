package schedule

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A kernelTimer is a timerfd with a goroutine that waits for it.
type kernelTimer struct {
	fd    int // of file
	file  *os.File
	fired chan time.Time // of capacity 1
	done  sync.WaitGroup
}

// errFakeClock means that the runtime's clock is simulated, as in tests.
var errFakeClock = errors.New("the kernel's clock is not that of the runtime")

// openKernelTimer returns a timer that is not set. It fails if the runtime's clock differs from the
// kernel's.
func openKernelTimer() (*kernelTimer, error) {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_REALTIME, &now); err != nil {
		return nil, err
	}
	if time.Since(time.Unix(now.Unix())).Abs() > time.Hour {
		return nil, errFakeClock
	}

	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	k := &kernelTimer{fd: fd, file: os.NewFile(uintptr(fd), "timer"), fired: make(chan time.Time, 1)}

	raw, err := k.file.SyscallConn()
	if err == nil {
		err = k.file.SetReadDeadline(time.Time{}) // fails if the runtime does not poll the file
	}
	if err != nil {
		return nil, errors.Join(err, k.file.Close())
	}

	k.done.Go(func() { k.forwardExpirations(raw) })
	return k, nil
}

// set makes the timer fire after d.
func (k *kernelTimer) set(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(1, int64(d)))}
	_ = unix.TimerfdSettime(k.fd, 0, &spec, nil) // fails only for invalid arguments
}

// forwardExpirations signals each expiration on fired, until the file is closed.
func (k *kernelTimer) forwardExpirations(raw syscall.RawConn) {
	for raw.Read(k.hasExpired) == nil {
		select {
		case k.fired <- time.Time{}:
		default:
		}
	}
}

// hasExpired reports whether the timer has expired since the last call. The read does not block, so
// a raw system call is safe.
func (k *kernelTimer) hasExpired(fd uintptr) bool {
	var count [8]byte
	_, _, errno := syscall.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&count[0])), uintptr(len(count)))
	return errno == 0
}

// close stops the goroutine.
func (k *kernelTimer) close() {
	_ = k.file.Close() // the file is only read
	k.done.Wait()
}
