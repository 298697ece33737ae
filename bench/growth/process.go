package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A tableCell is a value with the name of its row.
type tableCell struct{ name, value string }

// measuredPaths lists the HTTP paths to request, with their row names.
var measuredPaths = []struct{ name, path string }{
	{"`/metrics`", "/metrics"},
	{"overview page", "/"},
	{"graph page", "/graph"},
	{"targets page", "/targets"},
	{"status of the fleet", "/api/v0/fleet/status"},
	{"list of components", "/api/v0/web/components"},
	{"page of one component", "/component/prometheus.scrape.s1"},
	{"reload, nothing changed", "/-/reload"},
}

// fleetCacheTTL is how long divvy caches the fleet status.
const fleetCacheTTL = 1100 * time.Millisecond

// A process is the divvy process under test.
type process struct {
	cmd *exec.Cmd
	url string
}

// measureConfig runs divvy with a configuration and returns the cost of each action.
func measureConfig(ctx context.Context, binary string, config configFiles) ([]tableCell, error) {
	dir, err := os.MkdirTemp("", "growth")
	if err != nil {
		return nil, fmt.Errorf("make a directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := config.write(dir); err != nil {
		return nil, err
	}
	cells, err := measureValidation(ctx, binary, dir)
	if err != nil {
		return nil, err
	}
	p, err := startDivvy(ctx, binary, dir)
	if err != nil {
		return nil, err
	}
	defer p.cmd.Process.Kill() // needed only after an error
	if err := p.waitReady(ctx); err != nil {
		return nil, err
	}
	cells = append(cells, tableCell{"start", formatMilliseconds(p.waitIdle(ctx))})
	for _, row := range measuredPaths {
		minCPU := time.Hour
		for range 3 {
			time.Sleep(fleetCacheTTL)
			before := p.readCPUTime()
			if err := p.get(ctx, row.path); err != nil {
				return nil, err
			}
			minCPU = min(minCPU, p.readCPUTime()-before)
		}
		cells = append(cells, tableCell{row.name, formatMilliseconds(minCPU)})
	}
	minCPU, err := p.measureChange(ctx, dir, config[mainFile])
	if err != nil {
		return nil, err
	}
	return p.stop(append(cells, tableCell{"reload, one component changed", formatMilliseconds(minCPU)}))
}

// measureChange returns the least CPU time of three reloads that each change the first scrape of
// text. A single reload may include a garbage collection of the whole heap, which can cost more
// than the reload.
func (p *process) measureChange(ctx context.Context, dir, text string) (time.Duration, error) {
	minCPU := time.Hour
	for _, interval := range []string{`"23h"`, `"22h"`, `"21h"`} {
		if err := (configFiles{mainFile: strings.Replace(text, `"24h"`, interval, 1)}).write(dir); err != nil {
			return 0, err
		}
		p.waitIdle(ctx)
		before := p.readCPUTime()
		if err := p.get(ctx, "/-/reload"); err != nil {
			return 0, err
		}
		minCPU = min(minCPU, p.waitIdle(ctx)-before)
	}
	return minCPU, nil
}

// measureValidation returns the cost of validating the configuration in dir, both unchanged and
// with an error in each scrape component.
func measureValidation(ctx context.Context, binary, dir string) ([]tableCell, error) {
	text, err := os.ReadFile(filepath.Join(dir, mainFile))
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	invalidPath := filepath.Join(dir, "wrong.alloy")
	if err := os.WriteFile(invalidPath, bytes.ReplaceAll(text, []byte("scrape_timeout"), []byte("scrape_timeuot")), 0o600); err != nil {
		return nil, fmt.Errorf("write the configuration: %w", err)
	}
	validCmd := exec.CommandContext(ctx, binary, "validate", filepath.Join(dir, mainFile))
	if out, err := validCmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("validate the configuration: %w\n%s", err, out)
	}
	invalidCmd := exec.CommandContext(ctx, binary, "validate", invalidPath)
	if out, err := invalidCmd.CombinedOutput(); invalidCmd.ProcessState == nil || invalidCmd.ProcessState.ExitCode() != 1 {
		return nil, fmt.Errorf("validate an invalid configuration: %v, not exit code 1\n%s", err, out)
	}
	cost := func(c *exec.Cmd) string {
		return formatMilliseconds(c.ProcessState.UserTime() + c.ProcessState.SystemTime())
	}
	return []tableCell{{"`divvy validate`", cost(validCmd)}, {"the same, an error in each scrape", cost(invalidCmd)}}, nil
}

// write writes the files of a configuration to dir.
func (f configFiles) write(dir string) error {
	for name, text := range f {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600); err != nil {
			return fmt.Errorf("write the configuration: %w", err)
		}
	}
	return nil
}

// startDivvy starts divvy on a free loopback port.
func startDivvy(ctx context.Context, binary, dir string) (*process, error) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("find a free port: %w", err)
	}
	address := free.Addr().String()
	free.Close()
	cmd := exec.CommandContext(ctx, binary, "run", "--stability.level=experimental", "--server.http.listen-addr="+address,
		"--storage.path="+filepath.Join(dir, "data"), filepath.Join(dir, mainFile))
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, fmt.Errorf("open the log: %w", err)
	}
	defer log.Close()
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start divvy: %w", err)
	}
	return &process{cmd, "http://" + address}, nil
}

// waitReady waits until the configuration is loaded.
func (p *process) waitReady(ctx context.Context) error {
	var err error
	for range 3000 {
		if err = p.get(ctx, "/-/ready"); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

// get requests a path and discards the response body.
func (p *process) get(ctx context.Context, path string) error {
	return p.copyPage(ctx, path, io.Discard)
}

func (p *process) copyPage(ctx context.Context, path string, to io.Writer) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+path, nil)
	if err != nil {
		return fmt.Errorf("request %s: %w", path, err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("request %s: %w", path, err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(to, resp.Body); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("request %s: %s", path, resp.Status)
	}
	return nil
}

// waitIdle waits until the process has been nearly idle for a second, and returns its total CPU
// time before that second.
func (p *process) waitIdle(ctx context.Context) time.Duration {
	last := p.readCPUTime()
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		now := p.readCPUTime()
		if now-last < 20*time.Millisecond {
			return last
		}
		last = now
	}
	return last
}

// readCPUTime returns the CPU time that the threads of the process have taken.
func (p *process) readCPUTime() time.Duration {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.cmd.Process.Pid))
	sum := time.Duration(0)
	for _, name := range threads {
		text, err := os.ReadFile(name)
		if err != nil {
			continue // the thread has ended
		}
		first, _, _ := strings.Cut(string(text), " ")
		n, _ := strconv.ParseInt(first, 10, 64)
		sum += time.Duration(n)
	}
	return sum
}

// stop terminates the process, and appends the cost of the shutdown and the peak memory to cells.
func (p *process) stop(cells []tableCell) ([]tableCell, error) {
	before, signalledAt := p.readCPUTime(), time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return nil, fmt.Errorf("stop divvy: %w", err)
	}
	err := p.cmd.Wait()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return nil, fmt.Errorf("wait for divvy: %w", err)
	}
	used := p.cmd.ProcessState
	peakMiB := used.SysUsage().(*syscall.Rusage).Maxrss >> 10
	return append(cells,
		tableCell{"stop", formatMilliseconds(used.UserTime() + used.SystemTime() - before)},
		tableCell{"stop, elapsed time", fmt.Sprintf("%.1f s", time.Since(signalledAt).Seconds())},
		tableCell{"peak memory", formatThousands(int(peakMiB)) + " MiB"}), nil
}

func formatMilliseconds(d time.Duration) string {
	return formatThousands(int(max(d, 0).Round(time.Millisecond)/time.Millisecond)) + " ms"
}
