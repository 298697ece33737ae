package fetch

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A poller watches descriptors, and a timer:
//
//	connections ─► fd ─(while waiting)─► outer ─► the runtime's poller
//	                             timer ─┘
//
// All waiting happens on outer, so the runtime sees only events that the loop is waiting for. The
// timer is a timerfd, because a runtime timer also wakes the monitor thread, which then keeps
// preempting the loop.
type poller struct {
	fd            int      // watches connections
	timer         int      // descriptor of the timer
	outer         *os.File // watches both
	raw           syscall.RawConn
	events        [maxEvents]syscall.EpollEvent
	list          [maxEvents]int32
	n             int
	hasEvents     func(uintptr) bool // callback for raw.Read
	hasTimerFired func(uintptr) bool // callback for raw.Read
}

// open creates the descriptors.
func (p *poller) open() (err error) {
	p.fd = -1
	p.timer = -1
	defer func() {
		if err != nil {
			p.close()
			err = fmt.Errorf("watch connections: %w", err)
		}
	}()

	outer, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	if err := unix.SetNonblock(outer, true); err != nil {
		closeDescriptor(outer)
		return err
	}

	p.outer = os.NewFile(uintptr(outer), "epoll")
	if err := p.outer.SetReadDeadline(time.Time{}); err != nil {
		return err // the runtime does not watch it
	}
	p.raw, err = p.outer.SyscallConn()
	if err != nil {
		return err
	}

	p.fd, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	p.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return err
	}

	p.hasEvents = func(uintptr) bool {
		p.pollEvents()
		return p.n > 0
	}
	var count [8]byte
	p.hasTimerFired = func(uintptr) bool {
		n, err := readRaw(p.timer, count[:])
		return n > 0 || !errors.Is(err, errWouldBlock)
	}

	return errors.Join(
		p.controlOuter(unix.EPOLL_CTL_ADD, p.timer, unix.EPOLLIN),
		p.controlOuter(unix.EPOLL_CTL_ADD, p.fd, 0),
	)
}

// controlOuter calls epoll_ctl on outer.
func (p *poller) controlOuter(op, fd int, events uint32) error {
	ev := unix.EpollEvent{Events: events, Fd: int32(fd)}
	var ctlErr error
	err := p.raw.Control(func(outer uintptr) { ctlErr = unix.EpollCtl(int(outer), op, fd, &ev) })
	if err != nil {
		return err
	}
	return ctlErr
}

func (p *poller) close() {
	for _, fd := range []int{p.fd, p.timer} {
		if fd >= 0 {
			closeDescriptor(fd)
		}
	}
	if p.outer != nil {
		_ = p.outer.Close()
	}
}

// sleep waits for d.
func (p *poller) sleep(d time.Duration) {
	p.setDeadline(time.Time{})
	p.waitForTimer(d)
}

// waitForTimer waits for d, or until an interrupt or the deadline.
func (p *poller) waitForTimer(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(1, int64(d)))}
	if err := unix.TimerfdSettime(p.timer, 0, &spec, nil); err != nil {
		return
	}
	_ = p.raw.Read(p.hasTimerFired)
}

// addDescriptor watches fd, edge-triggered, for data and for the end of the connection.
func (p *poller) addDescriptor(fd int) error {
	const edge = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET&(1<<32-1)
	ev := syscall.EpollEvent{Events: edge, Fd: int32(fd)}
	if err := syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_ADD, fd, &ev); err != nil {
		return fmt.Errorf("watch connection: %w", err)
	}

	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1) // see readTimestamped
	return nil
}

// removeDescriptor stops watching fd.
func (p *poller) removeDescriptor(fd int) {
	_ = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_DEL, fd, &syscall.EpollEvent{})
}

// pollEvents fills events[:n] without blocking.
func (p *poller) pollEvents() {
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, uintptr(p.fd),
		uintptr(unsafe.Pointer(&p.events[0])), uintptr(len(p.events)), 0, 0, 0)
	p.n = int(n)
	if errno != 0 {
		p.n = 0
	}
}

// listReady returns the readable descriptors. If wait is set, it waits for one until the deadline or an
// interrupt. The result is valid until the next call.
func (p *poller) listReady(wait bool) []int32 {
	p.n = 0
	if !wait {
		p.pollEvents()
	} else if !p.waitForEvents() {
		return nil
	}

	for i := range p.n {
		p.list[i] = p.events[i].Fd
	}
	return p.list[:p.n]
}

// waitForEvents waits for a readable connection. It returns false at the deadline or after an interrupt.
// Between calls fd stays in outer with an empty event mask, because adding it again would make the
// kernel scan every connection.
func (p *poller) waitForEvents() bool {
	if err := p.controlOuter(unix.EPOLL_CTL_MOD, p.fd, unix.EPOLLIN); err != nil {
		return false
	}
	readErr := p.raw.Read(p.hasEvents)
	disarmErr := p.controlOuter(unix.EPOLL_CTL_MOD, p.fd, 0)
	return readErr == nil && disarmErr == nil
}

// setDeadline sets the deadline of listReady. The zero time means no deadline.
func (p *poller) setDeadline(t time.Time) { _ = p.outer.SetReadDeadline(t) }

// interrupt ends the wait of listReady.
func (p *poller) interrupt() { _ = p.outer.SetReadDeadline(time.Unix(1, 0)) }

// errWouldBlock indicates that no data is available yet.
var errWouldBlock = errors.New("nothing to read yet")

// readRaw reads from a non-blocking descriptor. n is 0 at EOF.
func readRaw(fd int, b []byte) (n int, err error) {
	for {
		r, _, errno := syscall.RawSyscall(syscall.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		switch errno {
		case 0:
			return int(r), nil
		case syscall.EINTR:
		case syscall.EAGAIN:
			return 0, errWouldBlock
		default:
			return 0, errno
		}
	}
}

// readTimestamped reads from a connection registered with addDescriptor. arrived is the arrival time of the
// last byte in Unix ns, or 0 if the kernel does not report it. n is 0 at EOF.
func readTimestamped(fd int, b []byte) (n int, arrived int64, err error) {
	var stamp struct {
		head unix.Cmsghdr
		at   unix.Timespec
		_    [2]uint64 // space for other control messages
	}
	part := unix.Iovec{Base: &b[0]}
	part.SetLen(len(b))

	for {
		msg := unix.Msghdr{Iov: &part, Control: (*byte)(unsafe.Pointer(&stamp))}
		msg.SetIovlen(1)
		msg.SetControllen(int(unsafe.Sizeof(stamp)))

		r, _, errno := syscall.RawSyscall(unix.SYS_RECVMSG, uintptr(fd), uintptr(unsafe.Pointer(&msg)), 0)
		switch errno {
		case 0:
			if msg.Controllen > 0 && stamp.head.Level == unix.SOL_SOCKET && stamp.head.Type == unix.SCM_TIMESTAMPNS {
				arrived = stamp.at.Nano()
			}
			return int(r), arrived, nil
		case syscall.EINTR:
		case syscall.EAGAIN:
			return 0, 0, errWouldBlock
		default:
			return 0, 0, errno
		}
	}
}

// writeRaw writes to a non-blocking socket.
func writeRaw(fd int, b []byte) (n int, err error) {
	for {
		r, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		switch errno {
		case 0:
			return int(r), nil
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}

func duplicateDescriptor(fd uintptr) (int, error) { return unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 3) }

func closeDescriptor(fd int) { _ = unix.Close(fd) }
