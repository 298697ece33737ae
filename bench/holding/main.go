// Command holding measures the cost of targets on a node that owns none of them. It needs Linux.
//
//	make build && go run ./bench/holding
//
// The node waits for a second member of its cluster, so it scrapes nothing. The pods come from an
// API server in this process, as a streamed list in JSON.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/nodes"
	"github.com/divvy-collector/divvy/kube/targets"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

const (
	settleTime = 25 * time.Second // two periods in which divvy adjusts its garbage collector
	restTime   = 30 * time.Second // two scrape intervals
	changes    = 10               // enough to include garbage collections
	changeTime = 6 * time.Second  // discovery publishes every 5 s
)

func main() {
	binary := flag.String("binary", "./divvy", "`path` of the program")
	pods := flag.Int("targets", 100_000, "`number` of targets")
	names := flag.String("scenario", "kubernetes,endpointslice,file,podmonitor,servicemonitor,logs,podlogs", "`names` of the scenarios")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	target := targetlist.Pack(nil, targets.BuildPod(makePod(*pods)))[0]
	fmt.Printf("%d targets with %d labels of %d bytes\n\n", *pods, target.Len(), target.ByteSize())
	fmt.Println("| scenario | CPU to start | anonymous memory at rest | after changes | CPU at rest | CPU for a change |\n|---|--:|--:|--:|--:|--:|")
	for name := range strings.SplitSeq(*names, ",") {
		if err := runScenario(ctx, *binary, name, *pods); err != nil {
			fmt.Fprintf(os.Stderr, "holding: %s: %v\n", name, err)
			os.Exit(1)
		}
	}
}

// runScenario starts divvy with one scenario, and prints its row.
func runScenario(ctx context.Context, binary, name string, pods int) error {
	if configs[name] == "" {
		return errors.New("there is no such scenario")
	}
	dir, err := os.MkdirTemp("", "holding")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	api := &apiServer{pods: pods, changes: map[string]chan watchEvent{
		"Pod": make(chan watchEvent, 2*changes), "EndpointSlice": make(chan watchEvent, changes),
	}}
	server := httptest.NewServer(api)
	defer server.Close()
	change := func(n int) error {
		replaced := n * pods / changes / podsPerService * podsPerService
		api.changes["Pod"] <- watchEvent{"DELETED", makePod(replaced)}
		api.changes["Pod"] <- watchEvent{"ADDED", makePod(pods + n)}
		api.changes["EndpointSlice"] <- watchEvent{"MODIFIED", makeSlice(replaced, pods+n)}
		return nil
	}
	if name == "file" {
		api.isListed.Store(true)
		for first := 0; first < pods; first += podsPerFile {
			if err := writeFile(dir, first, min(first+podsPerFile, pods), first); err != nil {
				return err
			}
		}
		change = func(n int) error { return writeFile(dir, 0, min(podsPerFile, pods), pods+n) }
	}
	node, err := startNode(ctx, binary, dir, strings.NewReplacer("API", server.URL, "DIR", dir).Replace(configs[name]))
	if err != nil {
		return err
	}
	defer node.Kill()
	row, err := measureRow(&usageMeter{node: node}, api.isListed.Load, change)
	if err == nil {
		fmt.Printf("| `%s` | %s |\n", name, row)
	}
	return err
}

func startNode(ctx context.Context, binary, dir, config string) (*nodes.Group, error) {
	path := filepath.Join(dir, "config.alloy")
	if err := os.WriteFile(path, []byte("logging { level = \"error\" }\n"+config), 0o600); err != nil {
		return nil, err
	}
	addrs, err := nodes.FindFreeAddrs(1)
	if err != nil {
		return nil, err
	}
	return nodes.Start(ctx, binary, []string{
		"run", "--storage.path=" + filepath.Join(dir, "data"), "--server.http.listen-addr=" + addrs[0],
		"--cluster.enabled", "--cluster.advertise-address=" + addrs[0], "--cluster.wait-for-size=2", path,
	})
}

// measureRow returns the cells of a row. change replaces one target.
func measureRow(m *usageMeter, isListed func() bool, change func(n int) error) (string, error) {
	for isBusy := true; isBusy && m.err == nil; {
		isBusy = !isListed() || m.measureCPU(3*time.Second) > 0.2
		m.measureCPU(time.Second)
	}
	m.measureCPU(settleTime)
	started := m.readCPU()
	rest := m.measureCPU(restTime) / restTime.Seconds()
	memory, busy := m.readMemory(), 0.0
	for n := range changes {
		before := m.readCPU()
		if err := change(n); err != nil {
			return "", err
		}
		m.measureCPU(changeTime)
		busy += m.readCPU() - before - rest*changeTime.Seconds()
	}
	return fmt.Sprintf("%.0f s | %d MB | %d MB | %.1f %% | %.2f s", started, memory/1e6, m.readMemory()/1e6, 100*rest, busy/changes), m.err
}

// A usageMeter reads the usage of a process. After an error it returns zeros.
type usageMeter struct {
	node *nodes.Group
	err  error
}

func (m *usageMeter) readUsage() (u nodes.Usage) {
	if m.err == nil {
		u, m.err = m.node.ReadUsage()
	}
	return u
}

// readCPU returns the CPU seconds since the start.
func (m *usageMeter) readCPU() float64 { return m.readUsage().CPUSeconds }

// readMemory returns the anonymous memory in bytes.
func (m *usageMeter) readMemory() uint64 { return m.readUsage().MemoryBytes }

// measureCPU waits, and returns the CPU seconds of that time.
func (m *usageMeter) measureCPU(d time.Duration) float64 {
	before := m.readCPU()
	if m.err == nil {
		m.err = m.node.Sleep(d)
	}
	return m.readCPU() - before
}
