package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// sampleInterval is the time in which the memory of sampledNodes is read. Reading all nodes would add
// too much to their CPU time and traffic.
const (
	sampleInterval = 10 * time.Second
	sampledNodes   = 5
)

// counters are sums over all nodes since their first start.
type counters struct {
	at                    time.Time
	cpuSeconds, peerBytes float64
}

// A phase holds the measurements of one period.
type phase struct {
	first, last counters

	samples                   float64
	heapBytes, anonymousBytes float64 // sums of the samples
}

// measurePhase measures the cluster while run runs.
func (c *cluster) measurePhase(ctx context.Context, run func(context.Context) error) (p phase, err error) {
	p.first, err = c.readCounters()
	if err != nil {
		return p, err
	}

	sampling, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; backoff.Sleep(sampling, sampleInterval/sampledNodes); i++ {
			p.sampleMemory(c.nodes[i%sampledNodes*len(c.nodes)/sampledNodes])
		}
	})

	err = run(ctx)
	cancel()
	wg.Wait()
	if err != nil {
		return p, err
	}

	p.last, err = c.readCounters()
	return p, err
}

// readCounters must not be called while a node restarts.
func (c *cluster) readCounters() (sum counters, err error) {
	var proc procfs.Proc
	for _, n := range c.nodes {
		proc, err = procfs.NewProc(n.process.Process.Pid)
		if err != nil {
			return sum, err
		}

		stat, err := proc.Stat()
		if err != nil {
			return sum, err
		}
		sum.cpuSeconds += n.endedCPU.Seconds() + stat.CPUTime()
	}

	network, err := proc.Snmp6() // of the whole namespace
	if err != nil {
		return sum, err
	}
	if network.Ip6.OutOctets == nil {
		return sum, errors.New("the kernel does not count IPv6 traffic")
	}

	sum.peerBytes = *network.Ip6.OutOctets
	sum.at = time.Now()
	return sum, nil
}

// sampleMemory adds the memory of a node, unless that is restarting.
func (p *phase) sampleMemory(n *node) {
	proc, err := procfs.NewProc(int(n.pid.Load()))
	if err != nil {
		return
	}
	status, statusErr := proc.NewStatus()

	page, pageErr := n.get("/metrics")
	_, value, _ := strings.Cut(page, "\ngo_memstats_heap_alloc_bytes ")
	var heapBytes float64
	_, parseErr := fmt.Sscan(value, &heapBytes)
	if errors.Join(statusErr, pageErr, parseErr) != nil {
		return
	}

	p.samples++
	p.heapBytes += heapBytes
	p.anonymousBytes += float64(status.RssAnon)
}

// printRow prints the means of the nodes, and the faulty slots of the whole cluster.
func (p *phase) printRow(name string, size int, slots testbed.Slots) {
	missed, doubled := 0, 0
	for _, v := range slots.Violations {
		switch {
		case v.Slot.Before(p.first.at) || v.Slot.After(p.last.at):
		case v.Scrapes == 0:
			missed++
		default:
			doubled++
		}
	}

	seconds := p.last.at.Sub(p.first.at).Seconds()
	nodeSeconds := float64(size) * seconds
	fmt.Printf("| %d | %s | %.0f s | %.2f %% | %.0f MB | %.0f MB | %.0f kB/s | %d | %d |\n",
		size, name, seconds,
		100*(p.last.cpuSeconds-p.first.cpuSeconds)/nodeSeconds,
		p.heapBytes/p.samples/1e6,
		p.anonymousBytes/p.samples/1e6,
		(p.last.peerBytes-p.first.peerBytes)/nodeSeconds/1e3,
		missed, doubled)
}
