// Package nodes runs the collector processes of a benchmark and reads their usage. It needs Linux.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// A Group is a set of running processes. Their logs go to standard error.
type Group struct {
	ctx    context.Context // cancelled when a process exits
	cancel context.CancelCauseFunc
	pids   []int
	wg     sync.WaitGroup
}

// Start runs a program once for each list of arguments, until ctx is done or Kill is called.
func Start(ctx context.Context, program string, arguments ...[]string) (*Group, error) {
	g := &Group{}
	g.ctx, g.cancel = context.WithCancelCause(ctx)
	for n, args := range arguments {
		cmd := exec.CommandContext(g.ctx, program, args...)
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			g.Kill()
			return nil, fmt.Errorf("start node %d: %w", n, err)
		}
		g.pids = append(g.pids, cmd.Process.Pid)
		g.wg.Go(func() {
			_ = cmd.Wait()
			g.cancel(fmt.Errorf("node %d ended: %s", n, cmd.ProcessState))
		})
	}
	return g, nil
}

// FindFreeAddrs returns n distinct loopback addresses. Their host is not 127.0.0.1, where an
// outgoing connection of one node could take the port of another.
func FindFreeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		l, err := net.Listen("tcp", "127.0.0.2:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}

// Kill kills the processes and waits for them.
func (g *Group) Kill() {
	g.cancel(nil)
	g.wg.Wait()
}

// Sleep waits for d. It fails early if a process exits or the benchmark is interrupted.
func (g *Group) Sleep(d time.Duration) error {
	select {
	case <-g.ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(g.ctx)
}

// Usage is the sum over all processes. Memory is anonymous resident memory.
type Usage struct {
	CPUSeconds     float64 // since the start
	Writes         uint64  // system calls since the start
	Sockets        int
	MemoryBytes    uint64
	MaxMemoryBytes uint64 // of one process
}

// ReadUsage returns the current usage.
func (g *Group) ReadUsage() (u Usage, err error) {
	for _, pid := range g.pids {
		if err := u.addProcess(pid); err != nil {
			return u, fmt.Errorf("read usage of process %d: %w", pid, err)
		}
	}
	return u, nil
}

func (u *Usage) addProcess(pid int) error {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return err
	}
	stat, statErr := p.Stat()
	status, statusErr := p.NewStatus()
	calls, callsErr := p.IO()
	files, filesErr := p.FileDescriptorTargets()
	u.CPUSeconds += stat.CPUTime()
	u.Writes += calls.SyscW
	u.MemoryBytes += status.RssAnon
	u.MaxMemoryBytes = max(u.MaxMemoryBytes, status.RssAnon)
	for _, f := range files {
		if strings.HasPrefix(f, "socket:") {
			u.Sockets++
		}
	}
	return errors.Join(statErr, statusErr, callsErr, filesErr)
}
