// Command membership measures the cost of a node at rest, for several cluster sizes. It needs Linux.
//
//	make build && go run ./bench/membership
//
// All nodes start at the same time. They share one target, so that they also check coverage.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/nodes"
)

const config = `logging { level = "error" }
prometheus.scrape "one" {
  targets         = [{"__address__" = %q}]
  scrape_interval = "15s"
  forward_to      = []
  clustering { enabled = true }
}
`

const formTimeout = 3 * time.Minute

type options struct {
	binary         string
	settle, window time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.binary, "binary", "./divvy", "`path` of the program")
	flag.DurationVar(&o.settle, "settle", 40*time.Second, "time between the forming of a cluster and the measurement")
	flag.DurationVar(&o.window, "window", time.Minute, "duration of the measurement")
	sizes := flag.String("nodes", "3,16,32,50", "cluster `sizes`")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	fmt.Println("| nodes | time to form | CPU to form | CPU at rest | writes per second | sockets | anonymous memory |\n|--:|--:|--:|--:|--:|--:|--:|")
	for text := range strings.SplitSeq(*sizes, ",") {
		if err := o.runCluster(ctx, text); err != nil {
			fmt.Fprintf(os.Stderr, "membership: %s nodes: %v\n", text, err)
			os.Exit(1)
		}
	}
}

// runCluster starts a cluster of one size, and prints its row.
func (o options) runCluster(ctx context.Context, sizeText string) error {
	size, err := strconv.Atoi(sizeText)
	if err != nil || size < 1 || o.window < time.Second {
		return errors.New("-nodes needs positive numbers, and -window at least 1s")
	}
	dir, err := os.MkdirTemp("", "membership")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "one 1") }))
	defer target.Close()
	path := filepath.Join(dir, "config.alloy")
	if err := os.WriteFile(path, fmt.Appendf(nil, config, target.Listener.Addr()), 0o600); err != nil {
		return err
	}
	addrs, err := nodes.FindFreeAddrs(size)
	if err != nil {
		return err
	}
	var arguments [][]string
	for i, addr := range addrs {
		name := fmt.Sprint("node-", i)
		arguments = append(arguments, []string{
			"run", "--storage.path=" + filepath.Join(dir, name), "--server.http.listen-addr=" + addr, "--cluster.enabled",
			"--cluster.node-name=" + name, "--cluster.advertise-address=" + addr, "--cluster.join-addresses=" + strings.Join(addrs, ","), path,
		})
	}
	started := time.Now()
	group, err := nodes.Start(ctx, o.binary, arguments...)
	if err != nil {
		return err
	}
	defer group.Kill()
	for slices.ContainsFunc(addrs, func(addr string) bool { return countParticipants(addr) != size }) {
		if err := group.Sleep(time.Second); err != nil {
			return err
		}
		if time.Since(started) > formTimeout {
			return fmt.Errorf("no cluster has formed within %s", formTimeout)
		}
	}
	return o.printRow(group, size, time.Since(started))
}

// countParticipants returns the number of serving nodes that a node knows, or 0 after an error.
func countParticipants(addr string) int {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
	resp, err := client.Get("http://" + addr + "/api/v0/web/peers")
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return strings.Count(string(body), `"participant"`)
}

// printRow measures a cluster that has just formed, and prints the means of its nodes.
func (o options) printRow(group *nodes.Group, size int, formTime time.Duration) error {
	const samples = 7 // of the sockets; their spacing differs from all periods of the nodes
	waits := append([]time.Duration{0, o.settle}, slices.Repeat([]time.Duration{o.window / samples}, samples)...)
	var usages []nodes.Usage
	for _, wait := range waits {
		if err := group.Sleep(wait); err != nil {
			return err
		}
		u, err := group.ReadUsage()
		if err != nil {
			return err
		}
		usages = append(usages, u)
	}
	formed := usages[0]
	first := usages[1]
	last := usages[len(usages)-1]
	sockets := 0
	for _, u := range usages[2:] {
		sockets += u.Sockets
	}
	nodeSeconds := float64(size) * o.window.Seconds()
	fmt.Printf("| %d | %.0f s | %.2f s | %.2f %% | %.0f | %d | %d MB |\n", size, formTime.Seconds(), formed.CPUSeconds/float64(size),
		100*(last.CPUSeconds-first.CPUSeconds)/nodeSeconds, float64(last.Writes-first.Writes)/nodeSeconds,
		sockets/samples/size, last.MemoryBytes/uint64(size)/1e6)
	return nil
}
