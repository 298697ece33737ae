package filematch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// An eventSource is an inotify instance behind a one-shot epoll instance. The runtime polls only
// the latter. Otherwise it would wake up for each line that a program writes, even while no
// goroutine waits.
type eventSource struct {
	fd    int
	epoll *os.File // supports read deadlines
}

// openSource returns an eventSource whose epoll instance is disarmed.
func openSource() (*eventSource, error) {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("open inotify: %w", err)
	}

	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("open epoll for inotify: %w", err)
	}

	disarmed := unix.EpollEvent{Events: unix.EPOLLONESHOT}
	err = errors.Join(unix.SetNonblock(epoll, true), unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, fd, &disarmed))
	if err != nil {
		_ = unix.Close(fd)
		_ = unix.Close(epoll)
		return nil, fmt.Errorf("wait for inotify: %w", err)
	}
	return &eventSource{fd: fd, epoll: os.NewFile(uintptr(epoll), "inotify")}, nil
}

func (s *eventSource) close() {
	_ = s.epoll.Close()
	_ = unix.Close(s.fd)
}

// setDeadline sets the deadline of the current or next wait.
func (s *eventSource) setDeadline(t time.Time) { _ = s.epoll.SetReadDeadline(t) } // see openSource

// wait returns when events are pending, or with an error at the deadline.
func (s *eventSource) wait() error {
	conn, err := s.epoll.SyscallConn()
	if err != nil {
		return err
	}

	on := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT}
	var inner error
	outer := conn.Control(func(epoll uintptr) { inner = unix.EpollCtl(int(epoll), unix.EPOLL_CTL_MOD, s.fd, &on) })
	if err := errors.Join(outer, inner); err != nil {
		return err
	}

	return conn.Read(func(epoll uintptr) bool {
		var events [1]unix.EpollEvent
		n, _ := unix.EpollWait(int(epoll), events[:], 0) // an error counts as no event
		return n > 0
	})
}

// maxReads limits one call of readEvents, because events may arrive faster than they are read.
const maxReads = 16

// readEvents calls handle for the pending events.
func (s *eventSource) readEvents(buf []byte, handle func(Event)) {
	for range maxReads {
		n, err := unix.Read(s.fd, buf)
		if err != nil || n <= 0 {
			return
		}
		parseEvents(buf[:n], handle)
		if n < len(buf)-unix.SizeofInotifyEvent-unix.NAME_MAX-1 {
			return // another event would have had room
		}
	}
}

const (
	namedMask = unix.IN_CREATE | unix.IN_MOVED_TO | unix.IN_MOVED_FROM | unix.IN_DELETE
	goneMask  = unix.IN_DELETE_SELF | unix.IN_MOVE_SELF | unix.IN_IGNORED | unix.IN_UNMOUNT
)

// networkFileSystems can be changed by other hosts without a notification.
var networkFileSystems = map[int64]bool{
	unix.NFS_SUPER_MAGIC:  true,
	unix.SMB_SUPER_MAGIC:  true,
	unix.SMB2_SUPER_MAGIC: true,
	unix.CIFS_SUPER_MAGIC: true,
	unix.V9FS_MAGIC:       true,
	unix.FUSE_SUPER_MAGIC: true,
	unix.AFS_SUPER_MAGIC:  true,
	unix.CEPH_SUPER_MAGIC: true,
}

// Add watches a directory for changed names and, if writes is true, for writes to its files. Adding
// it again returns the same WatchedDir.
func (w *Watcher) Add(dir string, writes bool) (WatchedDir, error) {
	if w.source == nil {
		return 0, unix.ENOSYS
	}

	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0, fmt.Errorf("watch %s: %w", dir, err)
	}
	if networkFileSystems[int64(stat.Type)] {
		return 0, fmt.Errorf("watch %s: a network file system does not report all changes", dir)
	}

	mask := uint32(namedMask | unix.IN_DELETE_SELF | unix.IN_MOVE_SELF | unix.IN_ONLYDIR)
	if writes {
		mask |= unix.IN_MODIFY | unix.IN_ATTRIB
	}
	id, err := unix.InotifyAddWatch(w.source.fd, dir, mask)
	if err != nil {
		return 0, fmt.Errorf("watch %s: %w", dir, err)
	}
	return WatchedDir(id), nil
}

// Remove stops watching a directory.
func (w *Watcher) Remove(dir WatchedDir) {
	if w.source != nil {
		_, _ = unix.InotifyRmWatch(w.source.fd, uint32(dir)) // it may be gone
	}
}

// parseEvents decodes events of the form
//
//	| directory int32 | mask uint32 | cookie uint32 | length uint32 | name, padded with zeros |
//
// in native byte order.
func parseEvents(b []byte, handle func(Event)) {
	for len(b) >= unix.SizeofInotifyEvent {
		e := Event{Dir: WatchedDir(binary.NativeEndian.Uint32(b))}
		mask := binary.NativeEndian.Uint32(b[4:])
		end := unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(b[12:]))
		if end > len(b) {
			return
		}

		e.Name, _, _ = bytes.Cut(b[unix.SizeofInotifyEvent:end], []byte{0})
		b = b[end:]

		switch {
		case mask&unix.IN_Q_OVERFLOW != 0:
			e.Kind = Lost
		case mask&goneMask != 0:
			e.Kind = Gone
		case mask&namedMask != 0:
			e.Kind = Named
		}
		handle(e)
	}
}
