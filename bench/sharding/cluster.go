package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// A cluster is the collector processes of one run. Their logs go to standard error.
type cluster struct {
	ctx    context.Context // canceled when a process exits
	cancel context.CancelCauseFunc
	pids   []int
	wg     sync.WaitGroup
}

func (r *run) startCluster(s settings) (*cluster, error) {
	configFile := filepath.Join(r.tb.TempDir(), "config")
	if err := os.WriteFile(configFile, []byte(s.formatConfig(r.name)), 0o600); err != nil {
		return nil, err
	}
	addrs, err := findFreeAddrs(r.size)
	if err != nil {
		return nil, err
	}
	c := &cluster{}
	c.ctx, c.cancel = context.WithCancelCause(r.tb.Context())
	r.tb.Cleanup(c.killNodes) // a fatal error skips deferred calls
	for n := range addrs {
		cmd := exec.CommandContext(c.ctx, r.selectProgram(r.name), s.listArguments(r.name, configFile, addrs, n)...)
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			c.killNodes()
			return nil, fmt.Errorf("start node %d: %w", n, err)
		}
		c.pids = append(c.pids, cmd.Process.Pid)
		c.wg.Go(func() {
			_ = cmd.Wait()
			c.cancel(fmt.Errorf("node %d ended: %s", n, cmd.ProcessState))
		})
	}
	return c, nil
}

// findFreeAddrs returns n distinct loopback addresses.
func findFreeAddrs(n int) ([]string, error) {
	var addrs []string
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}

// killNodes kills the processes and waits for them.
func (c *cluster) killNodes() {
	c.cancel(nil)
	c.wg.Wait()
}

// sleep waits for d. It fails early if a node exits or the benchmark is interrupted.
func (c *cluster) sleep(d time.Duration) error {
	select {
	case <-c.ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(c.ctx)
}

// usage is the resource usage of a cluster. Memory is anonymous resident memory.
type usage struct {
	cpuSeconds                       float64 // of all nodes since their start
	totalMemoryBytes, maxMemoryBytes uint64
}

func (c *cluster) readUsage() (usage, error) {
	var u usage
	for _, pid := range c.pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return u, err
		}
		stat, err := p.Stat()
		if err != nil {
			return u, err
		}
		status, err := p.NewStatus()
		if err != nil {
			return u, err
		}
		u.cpuSeconds += stat.CPUTime()
		u.totalMemoryBytes += status.RssAnon
		u.maxMemoryBytes = max(u.maxMemoryBytes, status.RssAnon)
	}
	return u, nil
}
