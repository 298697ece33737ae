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

// A figure is one cell of a table.
type figure struct{ name, value string }

// paths are what is asked for, by the names of the rows.
var paths = []struct{ name, path string }{
	{"`/metrics`", "/metrics"},
	{"overview page", "/"},
	{"graph page", "/graph"},
	{"targets page", "/targets"},
	{"status of the fleet", "/api/v0/fleet/status"},
	{"list of components", "/api/v0/web/components"},
	{"page of one component", "/component/prometheus.scrape.s1"},
	{"reload, nothing changed", "/-/reload"},
}

// freshFor is how long divvy uses an answer about the fleet again.
const freshFor = 1100 * time.Millisecond

// A process is a divvy that is measured.
type process struct {
	cmd *exec.Cmd
	url string
}

// measure runs divvy with a configuration and returns what everything costs.
func measure(ctx context.Context, binary string, config files) ([]figure, error) {
	dir, err := os.MkdirTemp("", "growth")
	if err != nil {
		return nil, fmt.Errorf("make a directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := config.write(dir); err != nil {
		return nil, err
	}
	found, err := validate(ctx, binary, dir)
	if err != nil {
		return nil, err
	}
	p, err := start(ctx, binary, dir)
	if err != nil {
		return nil, err
	}
	defer p.cmd.Process.Kill() // it has ended, unless something failed
	if err := p.ready(ctx); err != nil {
		return nil, err
	}
	found = append(found, figure{"start", milliseconds(p.idle(ctx))})
	for _, row := range paths {
		least := time.Hour
		for range 3 {
			time.Sleep(freshFor)
			before := p.cpu()
			if err := p.get(ctx, row.path); err != nil {
				return nil, err
			}
			least = min(least, p.cpu()-before)
		}
		found = append(found, figure{row.name, milliseconds(least)})
	}
	least, err := p.measureChange(ctx, dir, config[mainFile])
	if err != nil {
		return nil, err
	}
	return p.stop(append(found, figure{"reload, one component changed", milliseconds(least)}))
}

// measureChange returns the least CPU time of three reloads that each change the first scrape of
// text. A single reload may include a garbage collection of the whole heap, which can cost more
// than the reload.
func (p *process) measureChange(ctx context.Context, dir, text string) (time.Duration, error) {
	least := time.Hour
	for _, interval := range []string{`"23h"`, `"22h"`, `"21h"`} {
		if err := (files{mainFile: strings.Replace(text, `"24h"`, interval, 1)}).write(dir); err != nil {
			return 0, err
		}
		p.idle(ctx)
		before := p.cpu()
		if err := p.get(ctx, "/-/reload"); err != nil {
			return 0, err
		}
		least = min(least, p.idle(ctx)-before)
	}
	return least, nil
}

// validate returns what it costs to check the configuration in dir, as it is and
// with a mistake in each scrape.
func validate(ctx context.Context, binary, dir string) ([]figure, error) {
	text, err := os.ReadFile(filepath.Join(dir, mainFile))
	if err != nil {
		return nil, fmt.Errorf("read the configuration: %w", err)
	}
	wrong := filepath.Join(dir, "wrong.alloy")
	if err := os.WriteFile(wrong, bytes.ReplaceAll(text, []byte("scrape_timeout"), []byte("scrape_timeuot")), 0o600); err != nil {
		return nil, fmt.Errorf("write the configuration: %w", err)
	}
	right := exec.CommandContext(ctx, binary, "validate", filepath.Join(dir, mainFile))
	if out, err := right.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("validate the configuration: %w\n%s", err, out)
	}
	mistaken := exec.CommandContext(ctx, binary, "validate", wrong)
	if out, err := mistaken.CombinedOutput(); mistaken.ProcessState == nil || mistaken.ProcessState.ExitCode() != 1 {
		return nil, fmt.Errorf("validate a configuration with mistakes: %v, not exit code 1\n%s", err, out)
	}
	cost := func(c *exec.Cmd) string { return milliseconds(c.ProcessState.UserTime() + c.ProcessState.SystemTime()) }
	return []figure{{"`divvy validate`", cost(right)}, {"the same, a mistake in each scrape", cost(mistaken)}}, nil
}

// write writes the files of a configuration to dir.
func (f files) write(dir string) error {
	for name, text := range f {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "DIR", dir)), 0o600); err != nil {
			return fmt.Errorf("write the configuration: %w", err)
		}
	}
	return nil
}

// start starts divvy at a free port of loopback.
func start(ctx context.Context, binary, dir string) (*process, error) {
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

// ready waits until the configuration is loaded.
func (p *process) ready(ctx context.Context) error {
	var err error
	for range 3000 {
		if err = p.get(ctx, "/-/ready"); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

// get asks for a path and reads all of the answer.
func (p *process) get(ctx context.Context, path string) error {
	return p.copyPage(ctx, path, io.Discard)
}

func (p *process) copyPage(ctx context.Context, path string, to io.Writer) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+path, nil)
	if err != nil {
		return fmt.Errorf("ask for %s: %w", path, err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("ask for %s: %w", path, err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(to, resp.Body); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("ask for %s: %s", path, resp.Status)
	}
	return nil
}

// idle waits until the process has done next to nothing for a second, and
// returns the CPU time that it has taken by then, without that second.
func (p *process) idle(ctx context.Context) time.Duration {
	last := p.cpu()
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		now := p.cpu()
		if now-last < 20*time.Millisecond {
			return last
		}
		last = now
	}
	return last
}

// cpu returns the CPU time that the threads of the process have taken.
func (p *process) cpu() time.Duration {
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

// stop ends the process and adds what that took, and the most memory it had.
func (p *process) stop(found []figure) ([]figure, error) {
	before, asked := p.cpu(), time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return nil, fmt.Errorf("stop divvy: %w", err)
	}
	err := p.cmd.Wait()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return nil, fmt.Errorf("wait for divvy: %w", err)
	}
	used := p.cmd.ProcessState
	most := used.SysUsage().(*syscall.Rusage).Maxrss >> 10
	return append(found,
		figure{"stop", milliseconds(used.UserTime() + used.SystemTime() - before)},
		figure{"stop, seconds on the clock", fmt.Sprintf("%.1f s", time.Since(asked).Seconds())},
		figure{"most memory", thousands(int(most)) + " MiB"}), nil
}

// milliseconds returns d as a cell.
func milliseconds(d time.Duration) string {
	return thousands(int(max(d, 0).Round(time.Millisecond)/time.Millisecond)) + " ms"
}
