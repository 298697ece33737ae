package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/nodes"
	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const tableHeader = "| configuration | nodes | targets scraped | missed | doubled | memory per node, mean | max " +
	"| CPU per node | time to start | API bytes, start | API bytes, churn |\n|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|"

// A run measures one configuration with one cluster size.
type run struct {
	options
	tb   testing.TB
	kube *kubetest.Server
	name string // of the configuration
	size int
}

type result struct {
	targets, missed, doubled int
	startTime                time.Duration
	startBytes, churnBytes   int64
	cpuCores                 float64 // of all nodes in the window
	final                    nodes.Usage
}

// printRow starts the servers and the collectors, measures them and prints the result.
func (r *run) printRow() error {
	proxy, err := openProxy(strings.TrimPrefix(r.kube.URL(), "https://"))
	if err != nil {
		return err
	}
	defer proxy.Close()
	recorder := newScrapeRecorder()
	targets, err := testbed.Serve("", 0, recorder)
	if err != nil {
		return err
	}
	defer targets.Close()
	sink, err := testbed.Serve("", 0, http.HandlerFunc(discardWrite))
	if err != nil {
		return err
	}
	defer sink.Close()
	c, err := r.startCluster(settings{
		apiAddr: proxy.listener.Addr().String(), targetAddr: targets.Addr(), writeURL: "http://" + sink.Addr() + "/api/v1/write",
		credentials: r.kube.Mount("monitoring", "collector"), interval: r.interval,
	})
	if err != nil {
		return err
	}
	defer c.Kill()
	res, err := r.measurePhases(c, recorder, proxy)
	if err != nil {
		return err
	}
	size := float64(r.size)
	fmt.Printf("| `%s` | %d | %d | %d | %d | %.0f MB | %.0f MB | %.1f %% | %.0f s | %.1f MB | %.1f MB |\n",
		r.name, r.size, res.targets, res.missed, res.doubled,
		float64(res.final.MemoryBytes)/size/1e6, float64(res.final.MaxMemoryBytes)/1e6, 100*res.cpuCores/size,
		res.startTime.Seconds(), float64(res.startBytes)/1e6, float64(res.churnBytes)/1e6)
	if res.targets != r.pods {
		return fmt.Errorf("%d of %d targets were scraped within %s", res.targets, r.pods, r.startTimeout)
	}
	return nil
}

func (r *run) startCluster(s settings) (*nodes.Group, error) {
	configFile := filepath.Join(r.tb.TempDir(), "config")
	if err := os.WriteFile(configFile, []byte(s.formatConfig(r.name)), 0o600); err != nil {
		return nil, err
	}
	addrs, err := nodes.FindFreeAddrs(r.size)
	if err != nil {
		return nil, err
	}
	var arguments [][]string
	for n := range addrs {
		arguments = append(arguments, s.listArguments(r.name, configFile, addrs, n))
	}
	group, err := nodes.Start(r.tb.Context(), r.selectProgram(r.name), arguments...)
	if err == nil {
		r.tb.Cleanup(group.Kill) // a fatal error skips deferred calls
	}
	return group, err
}

// measurePhases runs the three phases on a cluster that has just been started.
func (r *run) measurePhases(c *nodes.Group, recorder *scrapeRecorder, proxy *countingProxy) (res result, err error) {
	start := time.Now()
	for res.targets < r.pods && time.Since(start) < r.startTimeout {
		if err := c.Sleep(100 * time.Millisecond); err != nil {
			return res, err
		}
		res.targets = recorder.countTargets()
	}
	res.startTime, res.startBytes = time.Since(start), proxy.sentBytes.Load()

	windowStart := time.Now()
	before, err := c.ReadUsage()
	if err != nil {
		return res, err
	}
	if err := c.Sleep(windowIntervals * r.interval); err != nil {
		return res, err
	}
	after, err := c.ReadUsage()
	if err != nil {
		return res, err
	}
	res.cpuCores = (after.CPUSeconds - before.CPUSeconds) / time.Since(windowStart).Seconds()

	bytesBefore := proxy.sentBytes.Load()
	updatePods(r.tb, r.kube, r.options)
	// The wait lets the last events arrive, and the last slots of the window end.
	if err := c.Sleep(r.interval * 3 / 4); err != nil {
		return res, err
	}
	res.churnBytes = proxy.sentBytes.Load() - bytesBefore
	res.missed, res.doubled = recorder.countErrors(r.pods, windowStart, r.interval)
	res.final, err = c.ReadUsage()
	return res, err
}
